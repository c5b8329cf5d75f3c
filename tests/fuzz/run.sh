#!/bin/sh
# run.sh TARGET|all SECONDS   fuzz one target, or each in turn, for that time
# run.sh --keep TARGET|all    add short inputs that reached new code to the corpus
#
# HOLDFAST_BUILD is a build with -DHOLDFAST_FUZZ=ON (default: build-fuzz). Logs, new inputs and failing inputs go to its
# directory fuzz-found/. If CI is set, the random seed is fixed, and the inputs of earlier runs are not used.
# See "Fuzzing" in docs/internals/testing.md.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
build=${HOLDFAST_BUILD:-${here%/tests/fuzz}/build-fuzz}
keep_bytes_max=600 # of one input: the corpus is to stay small
keep_files_max=60

usage() {
    sed -n '2,7s/^# \{0,1\}//p' "$0" >&2
    exit 2
}

targets() {
    if [ "$1" = all ]; then
        for source in "$here"/fuzz_*.c; do
            basename "$source" .c | sed 's/^fuzz_//'
        done
    elif [ -f "$here/fuzz_$1.c" ]; then
        echo "$1"
    else
        usage
    fi
}

found=$build/fuzz-found
seeds=$build/tests/fuzz/seeds
seed=0 # Random.
[ -z "${CI:-}" ] || seed=1

# fuzz TARGET ARGUMENT...
fuzz() {
    program=$build/tests/fuzz/fuzz_$1
    crashes=$found/$1.crashes
    shift
    TMPDIR=$scratch UBSAN_OPTIONS=print_stacktrace=1 "$program" -seed="$seed" -timeout=60 -rss_limit_mb=2048 \
        -artifact_prefix="$crashes/" "$@"
}

# libFuzzer counts the replay of the known inputs as part of its time limit. So a first run measures the replay.
search() {
    case $1 in batch | command) "$build/tests/fuzz/make_seeds" "$seeds" || return ;; esac
    new=$found/$1
    [ -z "${CI:-}" ] || new=$scratch/$1
    mkdir -p "$new" "$found/$1.crashes" "$seeds/$1"
    began=$(date +%s)
    fuzz "$1" -runs=0 "$new" "$here/corpus/$1" "$seeds/$1" &&
        fuzz "$1" -max_total_time=$(($2 + $(date +%s) - began)) "$new" "$here/corpus/$1" "$seeds/$1"
}

run() {
    log=$found/$1.log
    if search "$1" "$2" >"$log" 2>&1; then
        echo "ok   $1: $(sed -n 's/^#\([0-9]*\).DONE *cov: \([0-9]*\).*/\1 runs, \2 edges/p' "$log" | tail -n 1)"
        passed=$((passed + 1))
    else
        echo "FAIL $1: see $log"
        tail -n 80 "$log" | grep -av '^#[0-9]' | sed 's/^/     /'
        failed=$((failed + 1))
    fi
}

keep() {
    kept=$found/$1.kept
    rm -rf "$kept"
    mkdir -p "$kept" "$here/corpus/$1"
    "$build/tests/fuzz/fuzz_$1" -merge=1 -max_len=$keep_bytes_max "$kept" "$here/corpus/$1" "$found/$1" >"$found/$1.log" 2>&1
    step=$(($(ls "$kept" | wc -l) / keep_files_max + 1)) # Small ones and large ones alike.
    ls -S "$kept" | awk "NR % $step == 0" | while read -r name; do
        cp -n "$kept/$name" "$here/corpus/$1/"
    done
    echo "$1: $(ls "$here/corpus/$1" | wc -l) inputs, $(cat "$here/corpus/$1"/* | wc -c) bytes"
}

[ $# -eq 2 ] || usage
if [ "$1" = --keep ]; then
    names=$(targets "$2")
    for target in $names; do keep "$target"; done
    exit
fi

names=$(targets "$1")
case $2 in '' | 0* | *[!0-9]*) usage ;; esac
if [ ! -d "$build/tests/fuzz" ]; then
    echo "run.sh: there is no build in $build; see \"Fuzzing\" in docs/internals/testing.md" >&2
    exit 2
fi
mkdir -p "$found"
# A target that crashes does not remove its own temporary directory.
scratch=$(mktemp -d -p "${TMPDIR:-/dev/shm}" 2>/dev/null || mktemp -d)
trap 'rm -rf "$scratch"' EXIT
trap 'exit 130' INT TERM
passed=0
failed=0
for target in $names; do run "$target" "$2"; done
echo "$passed passed, $failed failed"
[ $failed -eq 0 ]
