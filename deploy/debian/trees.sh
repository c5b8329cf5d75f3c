# shellcheck shell=bash
# trees.sh - creates and enters Debian chroot trees, for deploy/package and its test. Requires root.
top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
work=$(realpath -m "${HOLDFAST_PACKAGE_DIR:-$top/build-package}")
mirror=${HOLDFAST_MIRROR:-http://deb.debian.org/debian}
declare -A codenames=([12]=bookworm [13]=trixie)

# copy_clean_tree DEBIAN TREE - a minimal system that can boot. It is fetched once.
copy_clean_tree() {
    local clean=$work/clean-$1
    if [ ! -d "$clean" ]; then
        mkdir -p "$work"
        rm -rf --one-file-system "$clean.new"
        unshare --mount debootstrap --variant=minbase --include=systemd,dbus,procps "${codenames[$1]}" "$clean.new" "$mirror"
        mv "$clean.new" "$clean"
    fi
    rm -rf --one-file-system "$2" "$2.new"
    cp -a "$clean" "$2.new"
    echo force-unsafe-io >"$2.new/etc/dpkg/dpkg.cfg.d/scratch"
    mv "$2.new" "$2"
}

# in_tree TREE COMMAND... - with the sources in /src, read-only. Its mounts and processes end with it.
in_tree() {
    mkdir -p "$1/src"
    cp /etc/hosts /etc/resolv.conf "$1/etc/"
    unshare --pid --kill-child --mount sh -ec 'mount -t proc proc "$1/proc"; mount -o bind,ro "$0" "$1/src"; exec chroot "$@"' "$top" "$1" \
        /usr/bin/env -i PATH=/usr/sbin:/usr/bin HOME=/root DEBIAN_FRONTEND=noninteractive \
        ${http_proxy:+"http_proxy=$http_proxy"} "${@:2}"
}
