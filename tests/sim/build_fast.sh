#!/usr/bin/env bash
# build_fast.sh DIR - builds DIR/tests/sim for long campaigns: for this processor, with static libraries, and optimised
# by a profile of some seeds. Asserts stay on, and a seed runs as it does in any other build. Needs gcc.
# No -flto: it inlines past the linker's --wrap, behind which checks and faults stand.
set -euo pipefail
top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
dir=${1:?usage: build_fast.sh DIR}

build() {
    CC=gcc cmake -S "$top" -B "$dir" -G Ninja -DCMAKE_BUILD_TYPE=None -DHOLDFAST_TESTS=ON -DHOLDFAST_STRICT=OFF \
        -DCMAKE_C_FLAGS="-O2 -march=native -ffp-contract=off -fno-plt -fno-semantic-interposition -w $1" \
        -Dlib_sqlite_LIBRARY="$(gcc -print-file-name=libsqlite3.a)" \
        -Dlib_lua_LIBRARY="$(gcc -print-file-name=liblua5.4.a)" \
        -Dlib_xxhash_LIBRARY="$(gcc -print-file-name=libxxhash.a)" -DCMAKE_C_STANDARD_LIBRARIES=-lm
    cmake --build "$dir" --target sim
}

build -fprofile-generate
find "$dir" -name '*.gcda' -delete
"$dir/tests/sim" 1 12
"$dir/tests/sim" --operators 13 4
"$dir/tests/sim" --anything 17 2
build -fprofile-use
