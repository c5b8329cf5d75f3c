#!/usr/bin/env bash
# build_releases.sh BUILD_DIR - build the last release from the git history, into BUILD_DIR/released/VERSION.
set -euo pipefail
top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
# shellcheck source=tests/harness/last_release.sh
. "$top/tests/harness/last_release.sh"
dir=${1:?usage: build_releases.sh BUILD_DIR}/released/$last_release

if ! git -C "$top" cat-file -e "$last_release_commit^{commit}"; then
    echo "skip release $last_release: the commit $last_release_commit is not in this repository"
    exit
fi
mkdir -p "$dir/source"
git -C "$top" archive "$last_release_commit" | tar -x -C "$dir/source"
cmake -S "$dir/source" -B "$dir" -G Ninja -DCMAKE_BUILD_TYPE=None -DCMAKE_C_FLAGS='-w -pipe'
cmake --build "$dir" --target holdfastd holdfast state_core
