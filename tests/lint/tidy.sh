#!/usr/bin/env bash
# tidy.sh BUILD_DIR - clang-tidy with the checks of .clang-tidy over programs and tests, as BUILD_DIR compiles them
# (it has compile_commands.json). Findings are errors. Versions differ in what they find.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
build=${1:?usage: tidy.sh BUILD_DIR}

tool=clang-tidy-22
command -v $tool >/dev/null || { echo "tidy.sh: $tool is missing"; exit 1; }
[ -e "$build/compile_commands.json" ] || { echo "tidy.sh: $build/compile_commands.json is missing: run cmake first"; exit 1; }
# The analyzer's budget for each function. Its own default, 225000, takes more than ten times as long.
depth=(--extra-arg={-Xclang,-analyzer-config,-Xclang,"max-nodes=${TIDY_NODES:-4000}"})
log=$(mktemp)
trap 'rm -f "$log"' EXIT
tidy() { sort -z | xargs -0 -r -n 4 -P "$(nproc)" "$tool" -p "$build" --quiet "$@" >>"$log" 2>/dev/null; }
# A test ends at its first failure, so what it leaks then is no finding. Those left out are compiled by the test that runs them.
if find store raft node lua -type f -name '*.c' -print0 | tidy "${depth[@]}" &&
    find tests -name '*.c' ! -name fork.c ! -name client_hiredis_tls.c ! -name "*_etcd.c" -print0 |
    tidy '--checks=-clang-analyzer-*,-bugprone-suspicious-realloc-usage'; then
    exit 0
fi
grep -E '(warning|error):' "$log" | sed "s|^$PWD/||" | sort -u
exit 1
