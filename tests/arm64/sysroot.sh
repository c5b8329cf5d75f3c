#!/usr/bin/env bash
# sysroot.sh DIR - unpack Debian's arm64 packages of the libraries in deploy/packages into DIR, for the cross compiler
# and for qemu-aarch64. apt runs with a state of its own in DIR.apt, so this needs no root and changes no package of
# this machine. The archives are those that this machine's apt uses for Debian.
set -euo pipefail
top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
[ $# -eq 1 ] || { echo 'usage: tests/arm64/sysroot.sh DIR' >&2 && exit 2; }
root=$(realpath -m "$1")
state=$root.apt
KEYRING=/usr/share/keyrings/debian-archive-keyring.gpg

# The libraries of the section [build], the compiler's runtime, what the tests link, and an interpreter for the module.
wanted() {
    awk '/^\[/ { on = $1 == "[build]" } on && /^lib/ { print $1 }' "$top/deploy/packages"
    printf '%s\n' libgcc-12-dev libcmocka-dev libfuse3-dev lua5.4
}

sources() {
    # shellcheck disable=SC2016 # The fields are apt's.
    apt-get indextargets --format '$(REPO_URI) $(RELEASE)' 'Created-By: Packages' 'Origin: Debian' 'Component: main'
    # shellcheck disable=SC2016
    apt-get indextargets --format '$(REPO_URI) $(RELEASE)' 'Created-By: Packages' 'Origin: Debian Backports' 'Component: main'
}

private_apt() {
    apt-get -q -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o APT::Sandbox::User="$(id -un)" \
        -o Dir::State="$state" -o Dir::State::status="$state/status" -o Dir::Cache="$state" \
        -o Dir::Etc::SourceList="$state/sources.list" -o Dir::Etc::SourceParts="$state/empty" \
        -o Dir::Etc::Preferences="$state/preferences" -o Dir::Etc::PreferencesParts="$state/empty" \
        -o Acquire::Languages=none -o Debug::NoLocking=true "$@"
}

download() {
    local packages
    mkdir -p "$state"/{lists/partial,archives/partial,empty}
    : >"$state/status"
    sources | sort -u | awk -v keyring=$KEYRING '{ print "deb [signed-by=" keyring "]", $1, $2, "main" }' >"$state/sources.list"
    [ -s "$state/sources.list" ] || { echo "sysroot: apt knows no archive of Debian. Run 'apt-get update' as root." >&2 && exit 1; }
    # On Debian 12, the right libraft is in the backports.
    printf 'Package: libraft*\nPin: version 0.22.1*\nPin-Priority: 900\n' >"$state/preferences"
    mapfile -t packages < <(wanted)
    private_apt update --error-on=any
    private_apt install -y --download-only --no-install-recommends "${packages[@]}"
}

unpack() {
    local file
    mkdir -p "$root/usr/lib"
    ln -s usr/lib "$root/lib"
    for file in "$state"/archives/*.deb; do
        dpkg-deb --fsys-tarfile "$file" | tar -x --keep-directory-symlink -C "$root"
    done
    # An absolute link would lead to the files of this machine.
    find "$root" -type l -lname '/*' -print0 | while IFS= read -r -d '' file; do
        ln -sfnr "$root$(readlink "$file")" "$file"
    done
}

# A tree is used again while the list of packages and the release of Debian stay the same.
contents=$(wanted && cat /etc/debian_version)
[ "$(cat "$root/contents" 2>/dev/null)" != "$contents" ] || exit 0
[ ! -e "$root" ] || [ -e "$root/contents" ] || { echo "sysroot: $root exists, but this script did not make it." >&2 && exit 1; }
rm -rf "$root" "$state"
download
mkdir "$root" && : >"$root/contents"
unpack
rm -rf "$state"
printf '%s\n' "$contents" >"$root/contents"
