#!/usr/bin/env bash
# install.sh MIRROR - in a clean tree: the packages bring all that they need, and no compiler. Those of /old are left installed.
. /src/tests/package/checks.sh
get() { apt-get install -y --no-install-recommends "$@"; }

apt-get update
# Without the backports, apt must refuse the package rather than install it with an unsafe libraft.
! grep -q bookworm /etc/os-release || says 'libraft0 \(>= 0.22.1\)' get /new/*.deb
steps=$(sed -n '/^2\. Copy the packages/,/^3\. /p' /src/docs/operating/installing.md | sed -n '/```sh/,/```$/{/```/!p}')
[ -n "$steps" ]
for _ in 1 2; do (cd /new && bash -exc "${steps//http:\/\/deb.debian.org\/debian/$1}"); done
get "${LUAS[@]}"
version=$(dpkg-query -W -f '${source:Upstream-Version}' holdfast)
[ "$(holdfastd --version), $(holdfast --version)" = "holdfastd $version, holdfast $version" ]
for lua in "${LUAS[@]}"; do
    [ "$(HOLDFAST_TRANSPORT=native "$lua" -e 'print(require("holdfast")._VERSION)')" = "$version" ]
done
fails command -v cc
# The package has the entire manual, including subdirectories and images, and the unit refers to a page that exists.
diff -r --exclude=copyright /src/docs /usr/share/doc/holdfast
page=$(grep -o '/usr/share/doc/.*\.md' /lib/systemd/system/holdfast.service)
[ -f "$page" ]
dpkg --purge holdfast lua-holdfast
get /old/*.deb iproute2 libnss-systemd
