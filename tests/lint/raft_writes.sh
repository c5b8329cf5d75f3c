#!/usr/bin/env bash
# raft_writes.sh - only raft/core_writes.c may write to libraft's struct raft. This is a search for the usual forms: an
# assignment to one of its fields, and a writable pointer to it or to its configuration.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
field='(->|\.)raft\.[][a-z_.]+'
writes="$field *([-+|&]?=[^=]|\+\+|--)|(\+\+|--)[a-z]+$field|mem(set|cpy|move)\(&?[a-z]+$field"
writes+='|^ *struct raft(_configuration|_server)? \*[a-z_]+ = &?[a-z]+->raft\b'

for sample in 'r->raft.commit_index = 1;' 'r->raft.current_term++;' 'r->raft.configuration.servers[i].role = 0;' \
    '    struct raft *core = &r->raft;'; do
    grep -qE -e "$writes" <<<"$sample" || { echo "raft_writes.sh: the search misses: $sample" && exit 1; }
done
if grep -rnE --include='*.[ch]' --exclude=core_writes.c -e "$writes" raft; then
    echo "raft_writes.sh: move these writes to raft/core_writes.c, and say in its header why they are safe"
    exit 1
fi
