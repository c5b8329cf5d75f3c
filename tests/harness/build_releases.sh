#!/usr/bin/env bash
# build_releases.sh BUILD_DIR [VERSION...] - build these released versions, or all, from the git history, into
# BUILD_DIR/released/VERSION. "last" stands for the newest.
set -euo pipefail
top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
releases=${1:?usage: build_releases.sh BUILD_DIR [VERSION...]}/released
wanted=" ${*:2} "
wanted=${wanted/ last / 0.5 }

# build VERSION COMMIT TARGET...
build() {
    local dir=$releases/$1 commit=$2
    [[ $wanted == '  ' || $wanted == *" $1 "* ]] || return 0
    if [[ $1 == 0.[12] && $(uname -m) != x86_64 ]]; then
        echo "skip release $1: it builds only on x86-64"
        return
    fi
    shift 2
    if ! git -C "$top" cat-file -e "$commit^{commit}"; then
        echo "skip release $commit: the commit is not in this repository"
        return
    fi
    mkdir -p "$dir/source"
    git -C "$top" archive "$commit" | tar -x -C "$dir/source"
    cmake -S "$dir/source" -B "$dir" -G Ninja -DCMAKE_BUILD_TYPE=None -DCMAKE_C_FLAGS='-w -pipe'
    cmake --build "$dir" --target "$@"
}

build 0.5 872e5580 holdfastd holdfast state_core
build 0.4 6ecbb5a3 holdfastd holdfast state_core
build 0.3 a0dd213 holdfastd holdfast state_core
build 0.1 ebbf241 holdfastd state_core
build 0.2 1222de8 holdfastd holdfast state_core
