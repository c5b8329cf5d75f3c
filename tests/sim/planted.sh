#!/usr/bin/env bash
# planted.sh SIM_PLANTED [SEEDS [NAME...]] - does the simulator find the bugs of plants.txt? Runs each (or those named) with
# seeds from 1 on until one fails, SEEDS at most (200), and prints a line for each: the bug, the seed that
# found it, and what was seen. Exits 1 if one was not found.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
sim=$1
seeds=${2:-200}
shift $(($# < 2 ? $# : 2))
wanted=" $* "
passed=0
failed=0

while IFS=$'\t' read -r name what options; do
    [ "$wanted" = "  " ] || [[ $wanted == *" $name "* ]] || continue
    if out=$("$sim" --plant "$name" $options 1 "$seeds" 2>&1); then
        echo "FAIL $name ($what): not found in $seeds seeds"
        failed=$((failed + 1))
    elif ! grep -q FAILED <<<"$out"; then
        echo "planted.sh: the search for $name ended without a verdict: $(tail -n 1 <<<"$out")" >&2
        exit 2
    else
        seed=$(grep -o 'seed [0-9]*' <<<"$out" | tail -1 | cut -d' ' -f2)
        "$sim" $options "$seed" 1 >/dev/null 2>&1 ||
            { echo "planted.sh: this fails without $name, too: $sim $options $seed 1" >&2 && exit 2; }
        seen=$(grep -h -o -E 'FAILED.*|.*Assertion.*' <<<"$out" | head -1 | sed -E 's/^FAILED[^:]*: //; s/.*Assertion/Assertion/' |
            cut -c1-110)
        echo "ok   $name: seed $seed: $seen"
        passed=$((passed + 1))
    fi
done < <("$here/plant.py" --names "$here/plants.txt")
echo "$passed passed, $failed failed"
[ $failed -eq 0 ] && [ $passed -gt 0 ]
