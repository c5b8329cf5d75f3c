#!/usr/bin/env bash
# format.sh - every .c and .h file is as clang-format 22 with the tree's .clang-format would leave it. Other versions break
# lines differently.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
tool=clang-format-22
command -v $tool >/dev/null || { echo "format.sh: $tool is missing"; exit 1; }
found=$(find store raft node lua tests -type f -name '*.[ch]' -print0 |
    xargs -0 -n 20 -P "$(nproc)" "$tool" --dry-run -Werror --style=file 2>&1) && exit 0
files=$(sed -nE 's/^([^ :]+\.[ch]):[0-9]+:[0-9]+: error:.*/\1/p' <<<"$found" | sort -u)
[ -n "$files" ] || printf '%s\n' "$found"
printf '%s: not formatted; run: '"$tool"' -i\n' $files
exit 1
