#!/usr/bin/env bash
# run.sh DEBIAN [PART...] - try what deploy/package has made for Debian 12 or 13, in clean trees of it. Needs root. The parts:
#
#   symbols   the C modules export only their entry point
#   life      the version before is installed, upgraded under a cluster of three, removed and purged
#   setup     three network namespaces follow docs/operating/setup.md with the installed packages
#   systemd   the tree boots in an emulated amd64 machine without a network, and runs the units
#   image     the Dockerfile's stages, from source and from the package (Debian 13)
#
# RELEASED is the commit of the version before. The part systemd needs that of 0.1.
set -euo pipefail
umask 022
# shellcheck source=deploy/debian/trees.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../deploy/debian/trees.sh"
debian=$1
builder=$work/builder-$debian
released=$builder/released-$RELEASED
tree=$work/trial-$debian
BOOTED_S=1800

package_released() {
    [ ! -d "$released/out" ] || return 0
    mkdir -p "$released/source"
    git -C "$top" archive "$RELEASED" | tar -x -C "$released/source"
    in_tree "$builder" /src/tests/package/released.sh "/released-$RELEASED"
}

fresh_tree() {
    package_released
    copy_clean_tree "$debian" "$tree"
    cp -r "$released/out" "$tree/old"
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

# The kernel for clouds needs no modules to find its root on NVMe.
fetch_kernel() {
    [ ! -d "$builder/kernel/boot" ] || return 0
    in_tree "$builder" sh -ec 'mkdir -p /kernel; cd /kernel; apt-get update
        apt-get download $(apt-cache depends linux-image-cloud-amd64 | sed -n "s/.*Depends: //p")
        for deb in *.deb; do dpkg-deb -x "$deb" .; done'
}

systemd() {
    fetch_kernel
    fresh_tree
    cp "$released/source/deploy/holdfast.service" "$tree/old/"
    in_tree "$tree" sh -ec 'dpkg --purge holdfast; userdel holdfast; apt-get clean; rm -r /var/lib/apt/lists'
    cp "$top"/tests/package/{booted,checks}.sh "$tree/"
    cp "$top/docs/operating/installing.md" "$tree/"
    cp "$top/tests/package/trial.service" "$tree/etc/systemd/system/"
    mke2fs -qF -t ext4 -d "$tree" "$tree.disk" 6G
    timeout $BOOTED_S qemu-system-x86_64 -nodefaults -nic none -display none -no-reboot -m 2G -serial "file:$tree.console" \
        -drive "file=$tree.disk,format=raw,if=none,id=root,cache=unsafe" -device nvme,drive=root,serial=root -kernel "$builder"/kernel/boot/vmlinuz-* \
        -append 'root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet panic=-1 no_timer_check mitigations=off init=/lib/systemd/systemd systemd.unit=trial.service' || true
    rm "$tree.disk"
    cat "$tree.console"
    grep -q '^all is well' "$tree.console"
}

image() {
    [ "$debian" != 13 ] || "$top/tests/package/image.sh"
}

shift
[ $# -gt 0 ] || set -- symbols life setup systemd image
for part in "$@"; do "$part"; done
rm -rf --one-file-system "$tree"
