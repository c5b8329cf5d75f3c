# shellcheck shell=bash
# steps.sh - how deploy/test runs a step: with a log, progress reports and a time limit. It also counts the results.
# Set `logs` to a directory before you source this file.
: "${logs:?}"
passed=0
failed=0
skipped=0
began=$SECONDS
limit_s=1800 # Several times what a usual step takes on a busy machine. Longer steps override it.
PROGRESS_EVERY_S=30
declare -A head_starts=() # The process ID of each, by its function.

if [[ ! ${HOLDFAST_STEP_LIMIT:-1} =~ ^[1-9][0-9]{0,8}$ ]]; then
    echo "test: HOLDFAST_STEP_LIMIT is '$HOLDFAST_STEP_LIMIT', but must be a number of seconds from 1 to 999999999" >&2
    exit 2
fi

say() { printf '%s\n' "$*"; }

# tally STATUS LOG - set counted, refused and left_out: the numbers of tests that passed, failed and were skipped.
# They come from ctest's summary, or from a line 'N passed, N failed[, N skipped]'. Any other step is one test.
tally() {
    local code=$1 log=$2 line
    left_out=$(grep -ac '^skip ' "$log")
    line=$(grep -aE '^[0-9]+(% tests passed| passed, [0-9]+ failed)' "$log" | tail -n 1)
    if [[ $line =~ ([0-9]+)\ tests?\ failed\ out\ of\ ([0-9]+) ]]; then
        refused=${BASH_REMATCH[1]} counted=$((BASH_REMATCH[2] - BASH_REMATCH[1]))
    elif [[ $line =~ ^100%\ tests\ passed\ out\ of\ ([0-9]+) ]]; then
        counted=${BASH_REMATCH[1]} refused=0
    elif [[ $line =~ ([0-9]+)\ passed,\ ([0-9]+)\ failed(,\ ([0-9]+)\ skipped)? ]]; then
        counted=${BASH_REMATCH[1]} refused=${BASH_REMATCH[2]} left_out=${BASH_REMATCH[4]:-$left_out}
    elif [ "$code" -eq 0 ] && [ "$left_out" -gt 0 ] && [ -z "${CI+set}" ]; then
        counted=0 refused=0
    elif [ "$code" -eq 0 ] && [ "$left_out" -eq 0 ]; then
        counted=1 refused=0
    else
        counted=0 refused=1
    fi
    [ "$code" -eq 0 ] || [ "$refused" -gt 0 ] || refused=1
}

# progress LOG - how far Ninja, ctest or a test runner has come, if its output shows that.
progress() {
    LC_ALL=C awk '/^(ok|FAIL) / { text = ", " ++n " done" }
        match($0, /^[[ ]*[0-9]+\/[0-9]+(\]| Test)/) {
            split(substr($0, 1, RLENGTH), part, "/")
            sub(/^[[ ]*/, "", part[1])
            text = ", " part[1] " of " (part[2] + 0) " done"
        }
        END { print text }' "$1"
}

with_descendants() {
    local child
    echo "$1"
    for child in $(pgrep -P "$1"); do with_descendants "$child"; done
}

# stop_job PID - stop a process group, and also the descendants that have left it. They get two seconds to clean up.
stop_job() {
    local pids
    mapfile -t pids < <(with_descendants "$1")
    kill -TERM -- "-$1" "${pids[@]}"
    sleep 2
    kill -KILL -- "-$1" "${pids[@]}"
    wait "$1"
} 2>/dev/null

# supervise NAME LOG COMMAND... - run the command, report its progress, and stop it at the time limit.
supervise() {
    local name=$1 log=$2 limit=${HOLDFAST_STEP_LIMIT:-$limit_s} start=$SECONDS reported=$SECONDS job running
    shift 2
    set -m # Gives the job a process group. Without job control, it would also ignore SIGINT.
    (set +m && "$@") >"$log" 2>&1 </dev/null &
    job=$!
    set +m
    trap 'stop_job $job; exit 130' INT QUIT TERM HUP
    while kill -0 $job 2>/dev/null && [ $((SECONDS - start)) -le "$limit" ]; do
        sleep 0.1
        if [ -t 1 ] && [ $SECONDS -gt $reported ]; then
            printf '\r...   %s: %d s%s\033[K' "$name" $((SECONDS - start)) "$(progress "$log")"
            reported=$SECONDS
        elif [ $((SECONDS - reported)) -ge $PROGRESS_EVERY_S ]; then
            say "...   $name: $((SECONDS - start)) s$(progress "$log")"
            reported=$SECONDS
        fi
    done
    trap - INT QUIT TERM HUP
    [ ! -t 1 ] || printf '\r\033[K'
    if ! kill -0 $job 2>/dev/null; then
        wait $job
        return
    fi
    running=$(ps -o pid=,etime=,args= -p "$(with_descendants $job | paste -sd ,)" | cut -c 1-160)
    stop_job $job
    say "FAIL the step '$name' exceeded its time limit of $limit s" | tee -a "$logs/failures"
    say "These processes were still running:"$'\n'"$running" | sed 's/^/      /'
    return 1
}

# head_start FUNCTION - begin a build in the background, at a low priority, so that it fills idle time.
head_start() {
    : >"$logs/head-start-$1.log"
    set -m
    (set +m && renice -n 10 -p $BASHPID && "$1") >>"$logs/head-start-$1.log" 2>&1 </dev/null &
    set +m
    head_starts[$1]=$!
    trap stop_head_starts EXIT
}

stop_head_starts() {
    local job
    for job in "${head_starts[@]}"; do
        ! kill -0 "$job" 2>/dev/null || stop_job "$job"
    done
}

# after_head_start FUNCTION - for a step: follow the build's head start, and then run the build again. Only that result
# counts, because an installation may have replaced a library under the head start.
after_head_start() {
    [ -z "${head_starts[$1]:-}" ] || tail -n +1 -s 0.2 -f --pid="${head_starts[$1]}" "$logs/head-start-$1.log"
    "$1"
}

# step NAME COMMAND... - run the command and count its tests. If one failed, show the output and return 1.
step() {
    local name=$1 log code=0 start=$SECONDS counted refused left_out
    shift
    log=${name,,}
    log=$logs/${log//[^a-z0-9]/-}.log
    supervise "$name" "$log" "$@" || code=$?
    tally $code "$log"
    passed=$((passed + counted))
    failed=$((failed + refused))
    skipped=$((skipped + left_out))
    if [ "$refused" -eq 0 ]; then
        say "ok    $name: $counted passed, $((SECONDS - start)) s"
    else
        say "FAIL  $name: $counted passed, $refused failed, $((SECONDS - start)) s; the output is in $log"
        explain "$log"
        { grep -aE '^(FAIL|not ok)|\*\*\*(Failed|Exception|Timeout)' "$log" || say "FAIL $name"; } | cut -c 1-400 >>"$logs/failures"
    fi
    grep -a '^skip ' "$log" | sed 's/^/      /'
    [ "$refused" -eq 0 ]
}

# The most useful lines of the log of a failed step.
explain() {
    if grep -qE '^(FAIL|not ok)|\*\*\*(Failed|Exception|Timeout)|: error:|ERROR: ' "$1"; then
        grep -aE -B 40 -A 14 '^(FAIL|not ok)|\*\*\*(Failed|Exception|Timeout)|: error:|ERROR: |\[  (ERROR|FAILED)' "$1" |
            grep -av '^ok ' | head -n 200 | sed 's/^/      /'
    else
        tail -n 40 "$1" | sed 's/^/      /'
    fi
}

finish() {
    head -n 20 "$logs/failures"
    say "All steps: $((SECONDS - began)) s"
    say "$passed passed, $failed failed, $skipped skipped"
    [ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]
    exit
}
