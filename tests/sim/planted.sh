#!/usr/bin/env bash
# planted.sh SIM_PLANTED [SEEDS [NAME...]] - checks that the simulator finds the bugs of plants.txt.
#
# Runs each bug, or each named bug, with seeds from 1 on until one fails, up to SEEDS (default: 200). Searches for as many
# bugs at a time as there are processors. Prints a line for each bug, with the seed that found it and the check that failed.
# Exits with 1 if a bug was not found.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
export sim=$1 seeds=${2:-200}
shift $(($# < 2 ? $# : 2))

# search LINE - LINE has the bug's name, its description and its options, separated by tabs.
search() {
    local name what options out seed seen
    IFS=$'\t' read -r name what options <<<"$1"
    if out=$("$sim" --plant "$name" $options 1 "$seeds" 2>&1); then
        echo "FAIL $name ($what): not found in $seeds seeds"
        return
    elif ! grep -q FAILED <<<"$out"; then
        echo "FAIL $name: the search ended without a verdict: $(tail -n 1 <<<"$out")"
        return
    fi
    seed=$(grep -o 'seed [0-9]*' <<<"$out" | tail -1 | cut -d' ' -f2)
    seen=$(grep -h -o -E 'FAILED.*|.*Assertion.*' <<<"$out" | head -1 | sed -E 's/^FAILED[^:]*: //; s/.*Assertion/Assertion/')
    if "$sim" $options "$seed" 1 >/dev/null 2>&1; then
        echo "ok   $name: seed $seed: ${seen:0:110}"
    else
        echo "FAIL $name: this also fails without the bug: $sim $options $seed 1"
    fi
}
export -f search

count() {
    local line passed=0 failed=0
    while read -r line; do
        echo "$line"
        if [[ $line == ok* ]]; then passed=$((passed + 1)); else failed=$((failed + 1)); fi
    done
    echo "$passed passed, $failed failed"
    [ $failed -eq 0 ] && [ $passed -gt 0 ]
}

bugs=$("$here/plant.py" --names "$here/plants.txt")
for name; do
    cut -f 1 <<<"$bugs" | grep -xF -e "$name" >/dev/null || { echo "planted.sh: plants.txt has no bug '$name'" >&2 && exit 2; }
done
# shellcheck disable=SC2016 # The inner shell expands $1.
awk -F '\t' -v wanted=" $* " 'wanted == "  " || index(wanted, " " $1 " ")' <<<"$bugs" |
    xargs -r -d '\n' -n 1 -P "$(nproc)" bash -c 'search "$1"' search | count
