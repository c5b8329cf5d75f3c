#!/usr/bin/env bash
# conda.sh BUILD - make the client-only build with conda-forge's compiler, tools and libraries, which include no libraft.
# Then install it, and use it with a cluster of the nodes in the directory BUILD. The files are kept in BUILD/conda.
set -euo pipefail
top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
[ $# -eq 1 ] || { echo 'usage: tests/package/conda.sh BUILD' >&2 && exit 2; }
command -v micromamba >/dev/null || { echo 'skip conda: micromamba is not installed' && exit; }
nodes=$(realpath "$1")
conda=$nodes/conda/environment build=$nodes/conda/build prefix=$nodes/conda/installed
PACKAGES=(gcc=16 cmake=4.4 ninja pkg-config openssl jansson libsqlite xxhash lua=5.4 luajit)

fail() {
    echo "FAIL conda: $*"
    exit 1
}

in_conda() { env -i PATH="$conda/bin:/usr/bin:/bin" "$@"; }

create_environment() {
    [ "$(cat "$conda/packages" 2>/dev/null)" != "${PACKAGES[*]}" ] || return 0
    rm -rf "$nodes/conda"
    micromamba create --yes --quiet --prefix "$conda" --override-channels --channel conda-forge "${PACKAGES[@]}"
    echo "${PACKAGES[*]}" >"$conda/packages"
}

install_client() {
    rm -rf "$prefix"
    in_conda cmake -S "$top" --preset client -B "$build" -DCMAKE_INSTALL_PREFIX="$prefix" \
        -DCMAKE_INSTALL_LIBDIR=lib -DCMAKE_BUILD_TYPE=Release
    in_conda cmake --build "$build"
    in_conda cmake --install "$build" >/dev/null
}

# Only the C library may come from this machine, and only at run time.
check_origins() {
    local foreign
    foreign=$(in_conda ninja -C "$build" -t deps | sed -n 's|^    /|/|p' | sort -u | grep -vF -e "$conda/" -e "$top/" || true)
    [ -z "$foreign" ] || fail "the build used these headers: $foreign"
    foreign=$(ldd "$prefix/bin/holdfast" "$prefix"/lib/lua/5.{1,4}/state/core.so | grep '=>' | grep -vF "$conda/" |
        grep -vE '\slib(c|m|dl|rt|pthread)\.so' || true)
    [ -z "$foreign" ] || fail "the programs load these libraries: $foreign"
}

# Runs with HOLDFAST_NODES set. Its argument is the program for the Lua interpreters.
use_cluster() {
    local lua transport backup=$prefix/backup.db
    export HOLDFAST_PROGRAM=$prefix/bin/holdfast PATH=$prefix/bin:$PATH
    holdfast --timeout 1m lock deploy -- holdfast --timeout 1m set n 10
    for lua in lua:5.4 luajit:5.1; do
        for transport in native bridge; do
            HOLDFAST_TRANSPORT=$transport LUA_PATH="$prefix/share/lua/${lua#*:}/?.lua" LUA_CPATH="$prefix/lib/lua/${lua#*:}/?.so" \
                "$conda/bin/${lua%:*}" -e "$1"
        done
    done
    holdfast backup "$backup"
    holdfast --timeout 1m del n table
    holdfast restore "$backup"
    [ "$(holdfast --timeout 1m get n)" = 14 ]
}

create_environment
install_client
check_origins
export conda prefix
HOLDFAST_BUILD=$nodes "$top/tests/harness/with_cluster.py" bash -euxc "$(declare -f use_cluster); use_cluster \"\$0\"" '
    local state = require("holdfast").connect({ timeout = 60 })
    assert(state.with_lock("deploy", function()
      assert(state.set("table", { list = { 1, 2 } }) and state.get("table").list[2] == 2)
      return state.increment("n")
    end))' || fail 'the client did not work with the cluster'
