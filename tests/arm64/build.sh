#!/usr/bin/env bash
# build.sh DIR - cross-compile the programs, the Lua module, the simulator and the tests labeled `portable` in DIR.
# DIR/emulated then has scripts that run the programs in qemu-aarch64. It can serve as HOLDFAST_BUILD.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
[ $# -eq 1 ] || { echo 'usage: tests/arm64/build.sh DIR' >&2 && exit 2; }
build=$(realpath -m "$1")
sysroot=$build/sysroot

# The processor of many ARM servers. qemu's default has pointer authentication, which it emulates slowly.
emulator=(qemu-aarch64 -cpu neoverse-n1 -L "$sysroot")

wrap() {
    local wrapper
    wrapper=$build/emulated/$(basename "$1")
    printf '#!/bin/bash\nexec %s"$@"\n' "$(printf '%q ' "${emulator[@]}" "$1")" >"$wrapper"
    chmod +x "$wrapper"
}

"$here/sysroot.sh" "$sysroot"
cmake -S "$here/../.." -B "$build" -G Ninja --toolchain "$here/toolchain.cmake" -DCMAKE_SYSROOT="$sysroot" \
    -DCMAKE_CROSSCOMPILING_EMULATOR="$(IFS=';' && echo "${emulator[*]}")" -DHOLDFAST_TESTS=ON \
    -DCMAKE_C_FLAGS_RELWITHDEBINFO='-O2 -g1'
cmake --build "$build" --parallel "$(nproc)" --target holdfastd holdfast state_core sim portable_tests
mkdir -p "$build/emulated"
for program in "$build"/{holdfastd,holdfast,tests/sim} "$sysroot/usr/bin/lua5.4"; do
    wrap "$program"
done
