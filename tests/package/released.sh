#!/usr/bin/env bash
# released.sh DIR - in a builder's tree: writes the packages of the release in DIR/source to DIR/out.
set -euo pipefail
cd "$1"
[ ! -x source/deploy/debian/build ] || exec source/deploy/debian/build "$1/build" "$1/out"

# Version 0.1 had no packages, so its programs get today's wrapping.
apt-get install -y --no-install-recommends libinih-dev
cmake -S source -B build -G Ninja -DCMAKE_BUILD_TYPE=None -DCMAKE_C_FLAGS=-w -DCMAKE_C_STANDARD_LIBRARIES=-lm -DHOLDFAST_TESTS=OFF
cmake --build build --target holdfastd holdfast state_core
install -D -s -t holdfast/usr/bin build/holdfastd build/holdfast
install -D -m 644 -t holdfast/etc/holdfast source/deploy/holdfast.conf
install -D -m 644 -t "lua-holdfast/usr/lib/$(cc -print-multiarch)/lua/5.4/state" build/lua/state/core.so
install -D -m 644 -t lua-holdfast/usr/share/lua/5.4 source/lua/state.lua
install -D -m 644 -t lua-holdfast/usr/share/lua/5.4/state source/lua/state/*.lua
for package in holdfast lua-holdfast; do
    /src/deploy/debian/assemble $package "$(build/holdfastd --version | cut -d ' ' -f 2)" $package out
done
