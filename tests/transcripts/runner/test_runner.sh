#!/usr/bin/env bash
# test_runner.sh TRANSCRIPT_PROGRAM - the runner must reject wrong output and mistakes, and rewrite only what differs.
set -euo pipefail
program=${1:?usage: test_runner.sh TRANSCRIPT_PROGRAM}
file=$(mktemp)
trap 'rm -f "$file"' EXIT

write() { printf '%s\n' '=== a case' 'cluster 1' "$@" >"$file"; }

# rejects MESSAGE LINE...
rejects() {
    local output
    write "${@:2}"
    if output=$("$program" "$file") || [[ $output != *"$1"* ]]; then
        printf 'FAIL expected "%s" for: %s\n%s\n' "$1" "${*:2}" "$output"
        exit 1
    fi
}

differs=':3: the output differs'
rejects "$differs" 'a> INCR n' '  2'
rejects "$differs" 'a> INCR n'
rejects "$differs" 'a> INCR n' '  1' '  1'
rejects "$differs" 'a> INCR n ; INCR n' '  1 ; 3'
rejects "$differs" 'a> INCRBY n 10' '  {{1..9}}'
rejects "$differs" 'a> INCR n ; INCR n' '  {{same}}' '  {{same}}'
rejects "$differs" 'a> INCR n ; INCRBY n 0' '  {{first}}' '  {{second>first}}'
rejects "$differs" 'a> ECHO ab' '  "{{*}}a"'
rejects "$differs" 'repeat 2 a> INCRBY n {{i}}x' "  (error) {{*}}"
rejects ':4: the output differs' 'a> BLPOP list 1 &' 'advance 2s'
rejects "unknown step 'advnace'" 'advnace 1s'
rejects "but found '5'" 'advance 5'
rejects '{{nothing}} has no value' 'a> GET {{nothing}}'
rejects 'this line is indented' 'a> DEL a' '  0' ' a> DEL a'
rejects ':5: this line is indented' 'a> DEL a' '  0' '  a> DEL a'
rejects 'all nodes are on one side' 'partition 1'
rejects "$differs" 'a> INFO holdfast | rolle'

write '# A comment.' 'a> SET k v PX 900 ; PTTL k' '  wrong' '  {{800..900}}' '' 'a> GET k' 'advance 1s' '  surplus'
"$program" --rewrite "$file"
printf '%s\n' '=== a case' 'cluster 1' '# A comment.' 'a> SET k v PX 900 ; PTTL k' '  OK ; {{800..900}}' '' \
    'a> GET k' '  "v"' 'advance 1s' | diff - "$file"
