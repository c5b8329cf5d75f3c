#!/usr/bin/env bash
# In a tree with a network of its own, and the packages of /old installed.
. /src/tests/package/checks.sh
ip link set lo up
pids=()

start() {
    setpriv --reuid holdfast --regid holdfast --clear-groups holdfastd --config "/tmp/$1.conf" --data-dir "/var/lib/holdfast-$1" &
    pids[$1]=$!
}
stop() { kill "${pids[$1]}" && wait "${pids[$1]}"; }
count() { "${1:-lua5.4}" -e 'print(require("state").connect{timeout = 120}.increment("n"))'; }

for n in 1 2 3; do
    settings $n >/tmp/$n.conf
    install -d -o holdfast /var/lib/holdfast-$n
    start $n
done
[ "$(count)" = 1 ]

old_diversions=$(dpkg-divert --list holdfast | sort)
echo 'max_clients = 77' >>/etc/holdfast/holdfast.conf
dpkg --force-confold -i /new/{,lua-}holdfast_*.deb
grep 'max_clients = 77' /etc/holdfast/holdfast.conf
for n in 1 2 3; do
    stop $n
    start $n
    [ "$(ask --nodes 127.0.0.1:740$n get n)" = $n ]
    [ "$(count)" = $((n + 1)) ]
done
eventually says "ok +versions +$(holdfast --version | cut -d ' ' -f 2)$" holdfast check
eventually holdfast check
expected=4
for lua in "${LUAS[@]}"; do
    for transport in native bridge; do
        expected=$((expected + 1))
        [ "$(HOLDFAST_TRANSPORT=$transport count "$lua")" = $expected ]
    done
done
for n in 1 2 3; do stop $n; done

# After a downgrade, the diversions are those of the old version.
dpkg --force-confold -i /old/holdfast_*.deb
holdfast --version
[ "$(dpkg-divert --list holdfast | sort)" = "$old_diversions" ]
dpkg --force-confold -i /new/holdfast_*.deb

dpkg --remove holdfast lua-holdfast
[ ! -e /usr/bin/holdfastd ]
[ -e /etc/holdfast/holdfast.conf ]
dpkg --purge holdfast holdfast-client lua-holdfast
fails says . find /etc /usr -name '*holdfast*' -o -path '*/lua/5.?/state*'
[ -s /var/lib/holdfast-1/state.db ]
