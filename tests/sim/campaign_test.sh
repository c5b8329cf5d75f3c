#!/usr/bin/env bash
# campaign_test.sh - does campaign.py count as it should? It is given a simulator of which three seeds fail: one says so, one
# is killed without a word, and one crashes.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

cat >"$dir/sim" <<'SIM'
#!/usr/bin/env bash
first=${*: -2:1}
for ((s = first; s < first + ${*: -1}; s++)); do
    case $s in
    1010) echo "FAILED at 1.000 ms, seed $s: planted" && echo "replay: sim $s 1 -v" && exit 1 ;;
    1120) kill -9 $$ ;;
    1333) echo "FAILED, seed $s: signal 6 (Aborted)" && echo "replay: sim $s 1 -v" && exit 1 ;;
    esac
done
SIM
chmod +x "$dir/sim"

expect() {
    grep -qE "$2" "$1" || { echo "campaign_test.sh: no '$2' in:" && cat "$1" && exit 1; }
}

cd "$dir"
code=0
"$here/campaign.py" -j 3 --seeds 420 --start 1000 --dir "$dir/out" "$dir/sim" >"$dir/said" || code=$?
[ "$code" -eq 1 ]
expect out/sim-state.txt '^86 seeds in a row are clean; 420 ran from 1000 on, 3 failed'
expect said '^86 seeds in a row are clean'
expect out/sim-failures.txt '^replay: sim 1010 1 -v'
expect out/sim-failures.txt '^replay: sim 1120 1 -v'
expect out/sim-failures.txt '^replay: sim 1333 1 -v'
[ "$(grep -c '^replay' out/sim-failures.txt)" -eq 3 ]
"$here/campaign.py" --seeds 60 --start 2000 "$dir/sim" >"$dir/said"
expect said '^60 seeds in a row are clean; 60 ran'
printf '#!/bin/sh\necho "$*" >>asked\n' >"$dir/asked.sh"
chmod +x "$dir/asked.sh"
"$here/campaign.py" --with='--operators --twice' --seeds 60 --start 2000 -j 1 "$dir/asked.sh" >"$dir/said"
[ "$(cat asked)" = "--operators --twice 2000 50
--operators --twice 2050 10" ]
"$here/campaign.py" -j 1 --seconds 1 "$dir/sim" >"$dir/said"
expect said '0 failed'
