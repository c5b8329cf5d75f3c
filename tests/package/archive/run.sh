#!/usr/bin/env bash
# run.sh [PART...] - try the archive that `deploy/package archive` has made. Needs root. The parts:
#
#   update    a kept build tree with an outdated OpenSSL produces an archive with the current one
#   guard     the build rejects files that need more than glibc 2.34
#   bare      clusters run in a root that has only glibc 2.34 from conda-forge, a shell and a Lua interpreter
#   debian    they run on Debian 13, beside other libraries of the same names; then root installs and upgrades
#   systemd   the installed units run in an emulated machine
set -euo pipefail
umask 022
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=tests/package/machine.sh
. "$here/../machine.sh"
builder=$work/builder-12
tree=$work/trial-archive
trap 'echo "FAIL line $LINENO: $BASH_COMMAND"' ERR
set -E

# unpack TREE - as "/my tools/holdfast", which belongs to root. /usr/bin/holdfast would be the package's.
unpack() {
    mkdir -p "$1/my tools" "$1/links"
    tar -x -f "$work"/archive/*.tar.gz -C "$1/my tools"
    mv "$1/my tools"/holdfast-* "$1/my tools/holdfast"
    ln -s "/my tools/holdfast/bin/holdfast" "$1/links/"
}

empty_tree() { rm -rf --one-file-system "$tree" && mkdir -p "$tree"; }

update() {
    local old current
    old=$(in_tree "$builder" apt-cache madison libssl3 | awk '{ print $3 }' | sort -V | head -n 1)
    current=$(in_tree "$builder" dpkg-query -W -f '${Version}' libssl3)
    [ "$old" != "$current" ] || { echo "skip archive: Debian 12 offers only one version of OpenSSL" && return; }
    in_tree "$builder" apt-get install -y --allow-downgrades "libssl3=$old" "libssl-dev=$old"
    rm "$builder/etc/apt/sources.list.d/security.list"
    in_tree "$builder" apt-get update
    "$top/deploy/package" archive
    empty_tree
    unpack "$tree"
    cd "$tree/my tools/holdfast"
    grep -F "libssl3=$current " licenses/packages.txt
    cmp lib/holdfast/libcrypto.so.3 "$builder"/usr/lib/*/libcrypto.so.3
    for module in lib/lua/*/state/core.so; do grep -qzxF "${current%-*}" "$module"; done
    cd "$top"
}

# rejects NEED - the check fails, and names this need.
rejects() {
    local said
    if said=$("$top/deploy/archive/check" "$tree/my tools/holdfast" 2>&1); then return 1; fi
    grep -F "$1" <<<"$said"
}

guard() {
    local libraries="$tree/my tools/holdfast/lib/holdfast"
    empty_tree
    unpack "$tree"
    "$top/deploy/archive/check" "$tree/my tools/holdfast"
    rm "$libraries/libffi.so.8"
    rejects 'libp11-kit.so.0 needs libffi.so.8'
    in_tree "$builder" /opt/tools/commands/cc -shared -x c -o /tmp/new.so - <<<'int arc4random(void); int f(void) { return arc4random(); }'
    mv "$builder/tmp/new.so" "$libraries/libffi.so.8"
    rejects 'libffi.so.8 needs GLIBC_2.36'
}

bare() {
    local sysroot=$work/sysroot
    [ -d "$sysroot" ] ||
        micromamba create --yes --quiet --prefix "$sysroot" --override-channels --channel conda-forge sysroot_linux-64=2.34
    in_tree "$builder" apt-get install -y --no-install-recommends lua5.4
    empty_tree
    mkdir -p "$tree"/{bin,dev,proc,tmp,lib64}
    cp -L "$sysroot"/*/sysroot/lib64/{ld-linux-x86-64.so.2,lib{c,m}.so.6,lib{dl.so.2,pthread.so.0}} "$tree/lib64/"
    grep -q 'release version 2\.34' "$tree/lib64/libc.so.6"
    cp -L "$builder"/usr/bin/{sh,lua5.4} "$tree/bin/"
    cp -L "$builder"/usr/lib/*/lib{readline.so.8,tinfo.so.6} "$tree/lib64/" # For the interpreter.
    cp -a /dev/{null,urandom} "$tree/dev/"
    cp "$here/clusters.sh" "$tree/"
    unpack "$tree"
    unshare --pid --kill-child --mount --net sh -ec 'ip link set lo up
        mount -o bind,ro "$0" "$0"; mount -t proc proc "$0/proc"; mount -t tmpfs tmpfs "$0/tmp"
        exec env -i PATH=/links:/bin "$(command -v chroot)" --userspec 1000:1000 "$0" /bin/sh /clusters.sh lua5.4' "$tree"
}

# debian_tree PACKAGE... - with the archive in /new.
debian_tree() {
    copy_clean_tree 13 "$tree"
    cp -r "$work/archive" "$tree/new"
    in_tree "$tree" sh -ec 'apt-get update; apt-get install -y --no-install-recommends "$@"; apt-get clean' sh "$@"
}

debian() {
    debian_tree iproute2 curl openssl lua5.{1,3,4} luajit lua-sec python3-{pip,redis} libraft0
    unpack "$tree"
    in_tree "$builder" /opt/tools/commands/cc -shared -x c -o /tmp/other.so - <<<'void _exit(int); __attribute__((constructor)) void f(void) { _exit(99); }'
    mv "$builder/tmp/other.so" "$tree/"
    in_tree "$tree" unshare --net /src/tests/package/archive/debian.sh
}

systemd() {
    debian_tree libnss-systemd
    boot "$builder" "$tree" "$here/booted.sh"
}

[ $# -gt 0 ] || set -- update guard bare debian systemd
for part in "$@"; do "$part"; done
rm -rf --one-file-system "$tree" "$tree.console"
