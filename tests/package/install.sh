#!/usr/bin/env bash
# install.sh MIRROR - in a clean tree: the packages bring all that they need, and no compiler. Those of /old are left installed.
. /src/tests/package/checks.sh
get() { apt-get install -y --no-install-recommends "$@"; }

apt-get update
if grep -q bookworm /etc/os-release; then
    says 'libraft0 \(>= 0.22.1\)' get /new/*.deb
    echo "deb $1 bookworm-backports main" >/etc/apt/sources.list.d/backports.list
    apt-get update
    get libraft0/bookworm-backports
fi
get /new/*.deb "${LUAS[@]}"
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
