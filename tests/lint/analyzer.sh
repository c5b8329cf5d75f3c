#!/usr/bin/env bash
# analyzer.sh BUILD_DIR [FILE...] - GCC's static analyzer (-fanalyzer) over the product's C files, or only over FILE...,
# as BUILD_DIR compiles them (it has compile_commands.json, for GCC). Findings are errors.
set -euo pipefail
usage='usage: analyzer.sh BUILD_DIR [FILE...]'
commands=$(realpath -m "${1:?$usage}/compile_commands.json")
shift
[ -e "$commands" ] || { echo "analyzer.sh: $commands is missing: run cmake first"; exit 1; }
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

# With link-time optimization the analyzer would run only in the linker. The other options keep the optimizer's work
# and its warnings out of the way.
options=(-fanalyzer -Werror -fno-lto -O0 -g0 -U_FORTIFY_SOURCE -Wno-maybe-uninitialized -S -o /dev/null)

# Every report of these kinds was false.
options+=(
    # The analyzer assumes that a lookup fails even if the caller has just added or found the item, and it does not know
    # that buf_reserve() has allocated memory when it succeeds.
    -Wno-analyzer-null-dereference -Wno-analyzer-null-argument
    # It loses a pointer that is stored with memcpy(), or behind another pointer. LeakSanitizer finds real leaks.
    -Wno-analyzer-malloc-leak
    # It takes a standard stream that dup2() has redirected for a leak.
    -Wno-analyzer-fd-leak
)

# excuse FILE - prints the option that turns off a false report in that file alone.
excuse() {
    case $1 in
    # The analyzer misses that an initializer zeroes the rest of an array.
    node/server/cluster/member_changes.c | store/context/version_rules.c | store/ops/breaker.c)
        echo -Wno-analyzer-use-of-uninitialized-value ;;
    # The ID of a `struct ready` is set and read only if its key is not empty.
    store/queues/job_groups.c) echo -Wno-analyzer-use-of-uninitialized-value ;;
    # Two members of one struct do not overlap.
    node/server/member/status/status.c) echo -Wno-analyzer-overlapping-buffers ;;
    # Jansson's macros check every pointer.
    lua/native/table.c) echo -Wno-analyzer-deref-before-check ;;
    esac
}

# Prints "FILE COMMAND" for each file, with one of the commands that compile it, and without its output file.
list_commands() {
    /usr/bin/python3 - "$commands" "$@" <<'PYTHON'
import json, os, re, sys
with open(sys.argv[1], encoding="utf-8") as file:
    commands = {os.path.relpath(os.path.realpath(entry["file"])): entry["command"] for entry in json.load(file)}
for path in sys.argv[2:]:
    if path not in commands:
        sys.exit(f"analyzer.sh: {sys.argv[1]} has no command for {path}")
    print(path, re.sub(r" -o \S+", "", commands[path]))
PYTHON
}

files=("$@")
[ $# -gt 0 ] || mapfile -t files < <(find store raft node lua -type f -name '*.c' | sort)
list=$(list_commands "${files[@]}")
while read -r file command; do
    printf '%s\0' "$command ${options[*]} $(excuse "$file")"
done <<<"$list" | xargs -0 -n 1 -P "$(nproc)" sh -c || exit 1
