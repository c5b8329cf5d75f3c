#!/usr/bin/env bash
# In a tree of Debian 13 with a network of its own. /other.so is a library that ends the process that loads it.
. /src/tests/package/checks.sh
ip link set lo up
archive='/my tools/holdfast'
as_user() { setpriv --reuid 1000 --regid 1000 --clear-groups env HOME=/tmp PATH=/links:/usr/bin "$@"; }

echo '--- The archive has the manual, the changelog, the wheel, and a license for each library'
diff <(cd /src/docs && { find . && echo ./CHANGELOG.md; } | sort) <(cd "$archive/share/doc/holdfast" && find . | sort)
pip install --no-index --no-deps --target /tmp/python "$archive"/python/holdfast-*.whl
[ "holdfast $(PYTHONPATH=/tmp/python python3 -c 'import holdfast; print(holdfast.__version__)')" = "$(/links/holdfast --version)" ]
packages=$(sed -n 's/^\(lib[^=]*\)=.* [^ ]*=.*/\1/p' "$archive/licenses/packages.txt")
[ "$(wc -w <<<"$packages")" -ge 15 ]
for package in $packages; do [ -s "$archive/licenses/$package.copyright" ]; done
for license in $(grep -hoP '/usr/share/\Kcommon-licenses/[\w.-]*\w' "$archive"/licenses/*.copyright | sort -u); do
    [ -s "$archive/licenses/$license" ]
done
for module in "$archive"/lib/lua/*/state/core.so; do fails says 'libssl|libcrypto' ldd "$module"; done

echo "--- Other libraries of the same names, and the settings of a newer OpenSSL and GnuTLS"
for library in /usr/lib/*/libraft.so.0.*; do cp /other.so "$library"; done
mkdir /other
for library in "$archive"/lib/holdfast/*; do cp /other.so "/other/${library##*/}"; done
fails env LD_LIBRARY_PATH=/other openssl version
printf '%s\n' 'openssl_conf = init' 'config_diagnostics = 1' '[init]' 'providers = providers' 'ssl_conf = ssl' \
    '[providers]' 'default = on' 'legacy = on' '[on]' 'activate = 1' '[ssl]' 'system_default = defaults' \
    '[defaults]' 'Groups = ?X25519MLKEM768:X25519:P-256' >/etc/ssl/openssl.cnf
openssl list -providers | grep legacy
mkdir -p /etc/gnutls
printf '%s\n' '[overrides]' 'disabled-version = tls1.0' 'tls-disabled-group = GROUP-X25519-MLKEM768' >/etc/gnutls/config
as_user LD_LIBRARY_PATH=/other /src/tests/package/archive/clusters.sh "${LUAS[@]}"

echo '--- Root installs the archive, and sets up a cluster without systemd'
PATH=/usr/local/bin:$PATH
says 'requires root' as_user "$archive/install"
holdfast() { command holdfast --timeout 2m "$@"; }
/links/holdfast setup create /root/cluster 127.0.0.1:740{1,2,3}
says "archive's script 'install'" /links/holdfast setup install /root/cluster/*7401.bundle
touch /usr/local/bin/holdfastd
says 'belongs to another installation' "$archive/install"
rm /usr/local/bin/holdfastd
(umask 077 && cd /root && cp /new/*.tar.gz . && bash -exc "$(archive_steps /src/docs/operating/installing.md)")
rm -r /root/holdfast-*
for bundle in /root/cluster/127*.bundle; do holdfast setup install "$bundle"; done
holdfast status --wait 2m
[ "$(pgrep -c -u holdfast holdfastd)" = 3 ]
eventually curl -sf --cacert /root/cluster/ca.crt https://127.0.0.1:7601/readyz

echo "--- The module and the host's OpenSSL work in one process, in both orders"
for lua in "${LUAS[@]}"; do
    for order in 'ours(); theirs()' 'theirs(); ours()'; do
        HOLDFAST_TRANSPORT=native "$lua" -e 'function ours() assert(require("holdfast").connect({ timeout = 120 }).increment("n")) end
            function theirs() assert(require("ssl").newcontext({ mode = "client", protocol = "any" })) end' -e "$order"
    done
done

echo '--- Another build of the same version replaces it, one node at a time'
old=$(readlink /opt/holdfast/current)
sed -i 's/^copy=.*/&.next/' "$archive/install"
"$archive/install"
for n in 1 2 3; do
    [ "$(pgrep -cf "^$old/bin/holdfastd")" = $((4 - n)) ]
    holdfast setup restart 740$n
    [ "$(holdfast incr n)" = $((8 + n)) ]
done
[ "$(pgrep -cf "^$old.next/bin/holdfastd")" = 3 ]
"$old/install"
[ "$(readlink /opt/holdfast/current)" = "$old" ]
eventually holdfast check
