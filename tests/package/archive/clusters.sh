#!/bin/sh
# clusters.sh LUA... - as an ordinary user, run clusters from the archive in "/my tools/holdfast", and use them from these
# interpreters. The script uses no other program.
set -eux
archive='/my tools/holdfast'
library_path=${LD_LIBRARY_PATH-unset}
cd /tmp

# Prints the counter after it has incremented it under a lock.
count() {
    case $1 in luajit) version=5.1 ;; *) version=${1#lua} ;; esac
    LUA_PATH="$archive/share/lua/$version/?.lua" LUA_CPATH="$archive/lib/lua/$version/?.so" "$1" -e '
        local state = require("holdfast").connect({ timeout = 120 })
        print((assert(state.with_lock("counter", function() return state.increment("n") end))))'
}

holdfast setup create cluster 127.0.0.1:7401 127.0.0.1:7402 127.0.0.1:7403
for bundle in cluster/127*.bundle; do holdfast setup install "$bundle" --into 'my nodes'; done
export HOLDFAST_PROFILE=/tmp/cluster/client.conf
holdfast status --wait 2m
n=0
for lua; do
    for transport in native bridge; do
        n=$((n + 1))
        [ "$(HOLDFAST_TRANSPORT=$transport count "$lua")" = $n ]
    done
done
[ "$(holdfast --timeout 2m call eval 'return redis.call("get", "n")' 0)" = $n ]

# A child gets neither our libraries nor a path to them.
holdfast --timeout 2m lock child -- sh -euc '[ "${LD_LIBRARY_PATH-unset}" = "$0" ]
    while read -r line; do case $line in *"my tools"*) exit 1 ;; esac; done </proc/$$/maps' "$library_path"

# The nodes require TLS.
if HOLDFAST_PROFILE=none holdfast --nodes 127.0.0.1:7401 get n; then exit 1; fi

holdfast setup stop 7401 --into 'my nodes'
[ "$(count "$1")" = $((n + 1)) ]
holdfast backup backup.db
holdfast backup verify backup.db
for port in 7402 7403; do holdfast setup stop $port --into 'my nodes'; done
unset HOLDFAST_PROFILE

holdfast test -- holdfast set k v
holdfast dev --size 3 --port 7401 --dir dev --background
[ "$(count "$1")" = 1 ]
holdfast dev stop --dir dev
