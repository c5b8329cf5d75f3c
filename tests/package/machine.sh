# shellcheck shell=bash
# machine.sh - boots a tree in an emulated amd64 machine without a network.
# shellcheck source=deploy/debian/trees.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../deploy/debian/trees.sh"
BOOTED_S=1800

# fetch_kernel BUILDER - the kernel for clouds needs no modules to find its root on NVMe.
fetch_kernel() {
    [ ! -d "$1/kernel/boot" ] || return 0
    in_tree "$1" sh -ec 'mkdir -p /kernel; cd /kernel; apt-get update
        apt-get download $(apt-cache depends linux-image-cloud-amd64 | sed -n "s/.*Depends: //p")
        for deb in *.deb; do dpkg-deb -x "$deb" .; done'
}

# boot BUILDER TREE SCRIPT - systemd runs the script, which must end with the line "all is well".
boot() {
    local builder=$1 tree=$2
    fetch_kernel "$builder"
    cp "$3" "$tree/booted.sh"
    cp "$top/tests/package/checks.sh" "$top/docs/operating/installing.md" "$tree/"
    cp "$top/tests/package/trial.service" "$tree/etc/systemd/system/"
    mke2fs -qF -t ext4 -d "$tree" "$tree.disk" 6G
    timeout $BOOTED_S qemu-system-x86_64 -nodefaults -nic none -display none -no-reboot -m 2G -serial "file:$tree.console" \
        -drive "file=$tree.disk,format=raw,if=none,id=root,cache=unsafe" -device nvme,drive=root,serial=root -kernel "$builder"/kernel/boot/vmlinuz-* \
        -append 'root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet panic=-1 no_timer_check mitigations=off init=/lib/systemd/systemd systemd.unit=trial.service' || true
    rm "$tree.disk"
    cat "$tree.console"
    grep -qE $'all is well\r?$' "$tree.console" # An erased progress message can come first on the line.
}
