#!/usr/bin/env bash
# build_releases.sh BUILD_DIR - build the released versions from the git history, into BUILD_DIR/released/VERSION.
set -euo pipefail
top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
releases=${1:?usage: build_releases.sh BUILD_DIR}/released

# build VERSION COMMIT TARGET...
build() {
    local dir=$releases/$1 commit=$2
    shift 2
    if ! git -C "$top" cat-file -e "$commit^{commit}"; then
        echo "skip release $commit: the commit is not in this repository"
        return
    fi
    mkdir -p "$dir/source"
    git -C "$top" archive "$commit" | tar -x -C "$dir/source"
    cmake -S "$dir/source" -B "$dir" -G Ninja -DCMAKE_BUILD_TYPE=None -DCMAKE_C_FLAGS=-w
    cmake --build "$dir" --target "$@"
}

build 0.4 6ecbb5a3 holdfastd holdfast state_core
build 0.3 a0dd213 holdfastd holdfast state_core
if [ "$(uname -m)" != x86_64 ]; then
    echo "skip releases 0.1 and 0.2: they build only on x86-64"
    exit
fi
build 0.1 ebbf241 holdfastd state_core
build 0.2 1222de8 holdfastd holdfast state_core
