#!/usr/bin/env bash
# build_fast.sh DIR - builds DIR/tests/sim for long campaigns: for this processor, with static libraries, and optimised
# by a profile of some seeds. Asserts stay on, and a seed runs as it does in any other build. Needs gcc.
# No -flto: it inlines past the linker's --wrap, behind which checks and faults stand.
set -euo pipefail
top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
dir=${1:?usage: build_fast.sh DIR}

build() {
    cmake -S "$top" --preset test -B "$dir" -DCMAKE_BUILD_TYPE=None -DHOLDFAST_STRICT=OFF \
        -DCMAKE_C_FLAGS="-O2 -march=native -ffp-contract=off -fno-plt -fno-semantic-interposition -w $1" \
        -Dpkgcfg_lib_sqlite_sqlite3="$(cc -print-file-name=libsqlite3.a)" \
        -Dpkgcfg_lib_lua_5.4_lua5.4="$(cc -print-file-name=liblua5.4.a)" \
        -Dpkgcfg_lib_xxhash_xxhash="$(cc -print-file-name=libxxhash.a)" -DCMAKE_C_STANDARD_LIBRARIES=-lm
    cmake --build "$dir" --target sim
}

build -fprofile-generate
find "$dir" -name '*.gcda' -delete
"$dir/tests/sim" 1 12
"$dir/tests/sim" --operators 13 4
"$dir/tests/sim" --anything 17 2
build -fprofile-use
