#!/usr/bin/env bash
# run.sh DEBIAN [PART...] - try what deploy/package has made for Debian 12 or 13, in clean trees of it. Needs root. The parts:
#
#   symbols   the C modules export only their entry point
#   life      the last release is installed, upgraded under a cluster of three, removed and purged
#   setup     three network namespaces follow docs/operating/setup.md with the installed packages
#   systemd   the tree boots in an emulated amd64 machine without a network, and runs the units
#   image     the Dockerfile's stages, from source and from the package (Debian 13)
set -euo pipefail
umask 022
# shellcheck source=tests/package/machine.sh
. "$(dirname "${BASH_SOURCE[0]}")/machine.sh"
# shellcheck source=tests/harness/last_release.sh
. "$top/tests/harness/last_release.sh"
debian=$1
builder=$work/builder-$debian
released=/released-$last_release_commit # In the builder's tree.
tree=$work/trial-$debian

package_released() {
    [ ! -d "$builder$released/out" ] || return 0
    mkdir -p "$builder$released/source"
    git -C "$top" archive "$last_release_commit" | tar -x -C "$builder$released/source"
    in_tree "$builder" "$released/source/deploy/debian/build" "$released/build" "$released/out"
}

fresh_tree() {
    package_released
    copy_clean_tree "$debian" "$tree"
    cp -r "$builder$released/out" "$tree/old"
    cp -r "$work/debian$debian" "$tree/new"
    in_tree "$tree" /src/tests/package/install.sh "$mirror"
}

symbols() {
    rm -rf --one-file-system "$tree"
    dpkg-deb -x "$work/debian$debian"/lua-holdfast_*.deb "$tree"
    diff <(printf 'luaopen_state_core\n%.0s' 5.1 5.3 5.4) \
        <(find "$tree" -name core.so -exec nm --dynamic --defined-only --format=just-symbols {} \;)
}

life() {
    fresh_tree
    in_tree "$tree" unshare --net /src/tests/package/life.sh
}

setup() {
    fresh_tree
    in_tree "$tree" sh -ec 'apt-get install -y --no-install-recommends /new/*.deb redis-tools openssl libnss3-tools haproxy'
    HOLDFAST_TREE=$tree HOLDFAST_BUILD=$tree/usr/bin /usr/bin/python3 "$top/tests/cluster/run.py" setup.page
}

systemd() {
    fresh_tree
    in_tree "$tree" sh -ec 'dpkg --purge holdfast; userdel holdfast; apt-get clean; rm -r /var/lib/apt/lists'
    boot "$builder" "$tree" "$top/tests/package/booted.sh"
}

image() {
    [ "$debian" != 13 ] || "$top/tests/package/image.sh"
}

shift
[ $# -gt 0 ] || set -- symbols life setup systemd image
for part in "$@"; do "$part"; done
rm -rf --one-file-system "$tree"
