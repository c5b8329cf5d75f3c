#!/usr/bin/env bash
# build.sh - cross-compile the programs, the Lua module, the simulator and the tests labeled `portable` in build-arm64.
# Its directory `emulated` then has scripts that run the programs in qemu-aarch64, and can serve as HOLDFAST_BUILD.
set -euo pipefail
top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
build=$top/build-arm64
sysroot=$build/sysroot

# The processor of many ARM servers. qemu's default has pointer authentication, which it emulates slowly.
emulator=(qemu-aarch64 -cpu neoverse-n1 -L "$sysroot")

wrap() {
    local wrapper
    wrapper=$build/emulated/$(basename "$1")
    printf '#!/bin/bash\nexec %s"$@"\n' "$(printf '%q ' "${emulator[@]}" "$1")" >"$wrapper"
    chmod +x "$wrapper"
}

"$top/tests/arm64/sysroot.sh" "$sysroot"
cmake -S "$top" --preset arm64 -DCMAKE_CROSSCOMPILING_EMULATOR="$(IFS=';' && echo "${emulator[*]}")"
cmake --build "$build" --parallel "$(nproc)" --target holdfastd holdfast state_core sim portable_tests
mkdir -p "$build/emulated"
for program in "$build"/{holdfastd,holdfast,tests/sim} "$sysroot/usr/bin/lua5.4"; do
    wrap "$program"
done
