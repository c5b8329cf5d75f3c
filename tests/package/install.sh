#!/usr/bin/env bash
# install.sh MIRROR - in a clean tree: the packages bring all that they need, and no compiler. Those of /old are left installed.
. /src/tests/package/checks.sh
get() { apt-get install -y --no-install-recommends "$@"; }

apt-get update
# A worker host needs neither the backports nor a library of the server.
steps=$(sed -n '/^## Install on worker hosts/,/^## /p' /src/docs/operating/installing.md | sed -n '/^```sh/,/^```$/{/^```$/q;/^```/!p}')
[ -n "$steps" ]
(cd /new && bash -exc "$steps")
fails says '^lib(raft|uv|microhttpd)' dpkg-query -W
fails command -v holdfastd
says 'client-only' holdfast recover plan /none
holdfast setup create /root/cluster n1
holdfast setup install /root/cluster/client.bundle
[ "$(stat -c '%G %a' /etc/holdfast/password)" = 'holdfast 640' ]
rm -r /root/cluster /etc/holdfast

# Without the backports, apt must refuse the package rather than install it with an unsafe libraft.
! grep -q bookworm /etc/os-release || says 'libraft0 \(>= 0.22.1\)' get /new/*.deb
steps=$(sed -n '/^Copy the packages to each node/,/^## /p' /src/docs/operating/installing.md | sed -n '/```sh/,/```$/{/```/!p}')
[ -n "$steps" ]
for _ in 1 2; do (cd /new && bash -exc "${steps//http:\/\/deb.debian.org\/debian/$1}"); done
get "${LUAS[@]}"
version=$(dpkg-query -W -f '${source:Upstream-Version}' holdfast)
[ "$(holdfastd --version), $(holdfast --version)" = "holdfastd $version, holdfast $version" ]
for lua in "${LUAS[@]}"; do
    [ "$(HOLDFAST_TRANSPORT=native "$lua" -e 'print(require("holdfast")._VERSION)')" = "$version" ]
done
fails command -v cc
# A node does not start with a later libraft, so apt must refuse one, but accept a new Debian revision.
with_libraft() {
    rm -rf /tmp/libraft && mkdir -p /tmp/libraft/DEBIAN
    dpkg-query -s libraft0 | sed -e '/^Status:/d' -e "s/^Version:.*/Version: $1/" >/tmp/libraft/DEBIAN/control
    dpkg-deb --build /tmp/libraft /tmp/libraft.deb
    get --simulate --no-remove /tmp/libraft.deb
}
with_libraft 0.22.1-99
for later in 0.22.1+git20251204-1 0.22.2-1 0.23.0-1; do fails with_libraft $later; done
# The package has the entire manual, with subdirectories, images and the changelog, and the unit refers to a page that exists.
diff -r --exclude=copyright --exclude=CHANGELOG.md /src/docs /usr/share/doc/holdfast
cmp {/src,/usr/share/doc/holdfast}/CHANGELOG.md
page=$(grep -o '/usr/share/doc/.*\.md' /lib/systemd/system/holdfast.service)
[ -f "$page" ]
# The server's program replaces the client's for as long as both packages are installed.
get --reinstall /new/holdfast-client_*.deb
fails says 'client-only' holdfast recover plan /none
dpkg --purge holdfast
says 'client-only' holdfast recover plan /none
[ -z "$(dpkg --verify holdfast-client)" ]
dpkg --purge holdfast-client lua-holdfast
get /old/*.deb iproute2 libnss-systemd
# Release 0.6 does not use ISA-L. Without that library, dpkg must leave the old programs in place.
dpkg --purge libisal2
says 'libisal2 is not installed' dpkg -i /new/holdfast_*.deb
[ -z "$(dpkg --verify holdfast)" ]
holdfastd --version
get libisal2
