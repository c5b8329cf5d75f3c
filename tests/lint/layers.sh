#!/usr/bin/env bash
# layers.sh [TREE] - who may include whom: the table of rooms, checked for circles, and on every #include line and file
# name. Prints each breach as file:line and exits 1. layers.sh --self-test plants breaches in a scratch tree and
# fails unless each of them, and nothing else, is reported.
set -euo pipefail
self=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)/layers.sh

# room | the libraries it may use | the rooms it may include. Each folder with C in it is a room, and a library of
# CMakeLists.txt; docs/internals/architecture.md says what lives there.
rooms='
store/base |  | 
store/text |  | store/base
store/codec |  | store/base store/text
store/rows | SQLite xxHash | store/base store/codec
store/files | SQLite | store/base store/rows
store/context |  | store/base store/text store/codec store/rows
store/types | xxHash | store/base store/text store/codec store/rows store/context
store/coordination | xxHash | store/base store/text store/codec store/rows store/context store/types
store/jobs | xxHash | store/base store/text store/codec store/rows store/context store/coordination
store/ops | xxHash | store/base store/text store/codec store/rows store/context store/types store/coordination store/jobs
store/script | Lua OpenSSL | store/base store/text store/codec store/rows store/context store/ops
store |  | store/base store/text store/codec store/rows store/files store/context store/types store/coordination store/jobs store/ops store/script
raft/io |  | 
raft/log |  | raft/io
raft/tls | OpenSSL | 
raft/link | libraft libuv sockets | raft/io raft/log raft/tls
raft | libraft libuv | raft/io raft/log raft/link
node/resp |  | store/base
node/settings |  | 
node/client | OpenSSL sockets | store/base raft/tls node/resp node/settings
node/health |  | node/client
node/server/logging |  | 
node/server/tls |  | raft/tls node/settings node/server/logging
node/server/events |  | store/base store/text store/codec store/rows store raft/io
node/server/requests |  | store/base store/codec store/coordination store/ops store raft/io raft node/server/events
node/server/cluster | OpenSSL | store/base store/codec store/files store raft/io raft/log raft node/server/logging node/server/events node/server/requests
node/server/member | libuv OpenSSL sockets | store/base store/codec store/rows store/files store raft/io raft/link raft node/resp node/settings node/client node/server/logging node/server/tls node/server/events node/server/requests node/server/cluster
node/server/dispatch | OpenSSL | store/base store/text store/codec raft/io node/resp node/settings node/server/requests
node/server/conn | libuv OpenSSL jansson sockets | store/base store/text store/codec store/ops raft/io raft/tls node/resp node/settings node/server/logging node/server/tls node/server/events node/server/requests node/server/cluster node/server/member node/server/dispatch
node/server/monitor | libuv HTTP HTTP sockets | store/base store/jobs raft/io raft/tls node/resp node/settings node/server/logging node/server/tls node/server/events node/server/requests node/server/cluster node/server/member node/server/dispatch node/server/conn
node/server/commands | jansson | store/base store/text store/codec store/types store/coordination store/ops store/script raft/io node/resp node/settings node/server/logging node/server/events node/server/requests node/server/cluster node/server/member node/server/dispatch node/server/conn node/server/monitor
node/server/web | OpenSSL jansson sockets | store/base store/codec store/jobs raft/io node/resp node/client node/health node/server/requests node/server/member node/server/dispatch node/server/conn node/server/monitor
node/server | libuv sockets | node/settings node/server/logging node/server/tls node/server/member node/server/conn node/server/monitor node/server/commands node/server/web
node/cli/bridge | sockets | node/resp node/client
node/cli/transfer | sockets | store/files node/resp node/client
node/cli/recover | libuv | store/codec store/rows store/files store raft/io raft/log raft node/server/member node/server/commands
node/cli/import | xxHash OpenSSL jansson sockets | store/base store/text store/codec store node/resp node/settings node/client node/server/commands node/cli/transfer
node/cli/base | jansson sockets | store/base store/codec store/rows store/files node/resp node/client node/cli/import
node/cli/process | sockets | store/base node/client node/cli/bridge node/cli/base
node/cli/cluster | jansson sockets | store/base raft/tls node/resp node/client node/health node/cli/base node/cli/process
node/cli/setup | OpenSSL jansson sockets | store/base store raft/io raft/tls raft node/resp node/settings node/client node/server/member node/cli/transfer node/cli/base node/cli/cluster
node/cli/backup | sockets | store/text store/rows store/files raft/log raft node/settings node/client node/health node/cli/transfer node/cli/recover node/cli/import node/cli/base node/cli/cluster node/cli/setup
node/cli/jobs |  | store/codec node/resp node/client node/server/commands node/cli/bridge node/cli/import node/cli/base node/cli/process
node/cli/keys |  | store/codec node/resp node/client node/cli/import node/cli/base node/cli/process node/cli/cluster
node/cli |  | node/client node/cli/bridge node/cli/base node/cli/process node/cli/cluster node/cli/setup node/cli/backup node/cli/jobs node/cli/keys
lua/native | Lua jansson | node/resp node/client
'

# check_circles TABLE
check_circles() {
    local said
    said=$(awk -F'|' '{ n = split($3, seen, " "); for (i = 1; i <= n; i++) print $1, seen[i] }' <<<"$1" |
        tsort 2>&1 >/dev/null) && return 0
    printf 'tests/lint/layers.sh: rooms may include one another in a circle:\n%s\n' "$said"
    return 1
}

# A header of one of our rooms may be included only by the path from the top of the tree; a system header must be in
# this list or belong to a library that the room is allowed.
check_includes() {
    { find store raft node lua -type f -name '*.[ch]' -print0 2>/dev/null || true; } | sort -z | ROOMS=$rooms xargs -0 -r awk '
        BEGIN {
            split("assert ctype errno fcntl fenv float fnmatch ftw iconv inttypes limits locale math pthread sched setjmp signal spawn " \
                  "stdalign stdarg stdatomic stdbool stddef stdint stdio stdlib stdnoreturn string strings sys/file sys/ioctl " \
                  "search sys/queue sys/mman sys/sendfile sys/prctl sys/random sys/resource sys/stat sys/statvfs sys/time sys/types sys/uio sys/utsname " \
                  "sys/wait sys/xattr sysexits time unistd wchar dirent getopt glob libgen malloc endian byteswap immintrin " \
                  "nmmintrin x86intrin arm_acle cpuid sys/auxv sys/statfs sys/sysinfo sys/syscall pwd grp syslog " \
                  "termios linux/fs linux/falloc sanitizer/lsan_interface", c)
            for (i in c) plain[c[i] ".h"] = 1
            split("sys/socket netinet/in netinet/tcp arpa/inet netdb poll sys/poll sys/select sys/un sys/epoll net/if sys/eventfd", c)
            for (i in c) socket[c[i] ".h"] = 1
            split(ENVIRON["ROOMS"], rows, "\n")
            for (r in rows) {
                split(rows[r], c, /[ |]+/)
                for (i in c) may[c[1], c[i]] = 1
            }
        }
        function room_of(path) { sub(/\/[^\/]*$/, "", path); return path }
        function library_of(h) {
            if (h ~ /^sqlite3(ext)?\.h$/) return "SQLite"
            if (h ~ /^xxh(ash|3)\.h$/) return "xxHash"
            if (h ~ /^(lua5\.4\/)?(lua|lauxlib|lualib|luaconf)\.h$/) return "Lua"
            if (h ~ /^raft\.h$/ || h ~ /^raft\//) return "libraft"
            if (h ~ /^uv\.h$/ || h ~ /^uv\//) return "libuv"
            if (h ~ /^openssl\//) return "OpenSSL"
            if (h ~ /^jansson/) return "jansson"
            if (h in socket) return "sockets"
            if (h ~ /^(microhttpd|gnutls\/|llhttp|http_parser)/) return "HTTP"
            return ""
        }
        function breach(text) { printf "%s:%d: %s\n", FILENAME, FNR, text; bad = 1 }
        FNR == 1 { room = room_of(FILENAME); if (!may[room, room]) breach(room "/ has no row in the table of rooms") }
        room ~ /^store/ && /CLOCK_REALTIME|gettimeofday *\(|[^a-z_]time *\( *(NULL|0) *\)/ { breach("store/ must not know the time of day") }
        !/^[[:space:]]*#[[:space:]]*include[[:space:]]/ { next }
        match($0, /"[^"]*"/) {
            h = substr($0, RSTART + 1, RLENGTH - 2)
            if (h !~ /^(store|raft|node|lua)\// || h ~ /(^|\/)\.\.?\//)
                breach("\"" h "\": name our headers by their path from the top of the tree, others with <>")
            else if (!may[room, room_of(h)])
                breach(room "/ may not include " h)
            next
        }
        match($0, /<[^>]*>/) {
            h = substr($0, RSTART + 1, RLENGTH - 2)
            if (h in plain) next
            lib = library_of(h)
            if (lib == "") breach("<" h "> belongs to no library this project uses; a new one needs a place in the table")
            else if (!may[room, lib]) breach(room "/ may not use " lib ": <" h ">")
        }
        END { exit bad }'
}

check_names() {
    local bad=0 path
    for path in raft/uv.h raft/fixture.h raft/raft.h lua/lua.h lua/lauxlib.h lua/lualib.h lua/luaconf.h; do
        [ ! -e "$path" ] || { echo "$path: shadows a system header of the same name" && bad=1; }
    done
    while read -r path; do
        echo "$path: a helper lives in the room that needs it, not in a room for helpers" && bad=1
    done < <(find . -path ./.git -prune -o -path './build*' -prune -o -path ./run -prune -o -type d \
        \( -name util -o -name utils -o -name common -o -name misc -o -name include \) -printf '%P\n')
    return "$bad"
}

check_tree() {
    local bad=0
    cd "$1"
    check_circles "$rooms" || bad=1
    check_includes || bad=1
    check_names || bad=1
    return "$bad"
}

# plant FILE LINE: a scratch tree with one file of one line.
plant() {
    mkdir -p "$(dirname "$1")"
    printf '%s\n' "$2" >>"$1"
}

# Each line: what is planted, and whether it must be reported.
self_test() {
    local failed=0 want file line said
    scratch=$(mktemp -d) # Not local: the trap outlives this function.
    trap 'rm -rf "$scratch"' EXIT
    while IFS='|' read -r want file line; do
        [ -n "$want" ] || continue
        rm -rf "${scratch:?}/tree" && mkdir "$scratch/tree"
        (cd "$scratch/tree" && plant "$file" "$line")
        said=0
        "$self" "$scratch/tree" >"$scratch/said" || said=1
        if { [ "$want" = breach ] && { [ $said -eq 0 ] || ! grep -qE "^($file|${file%/*}):" "$scratch/said"; }; } ||
            { [ "$want" = fine ] && [ $said -ne 0 ]; }; then
            echo "layers.sh: self-test: expected '$want' for $file: $line"
            failed=1
        fi
    done <<'CASES'
breach|store/a.c|#include "raft/log/log.h"
breach|store/a.c|#include <uv.h>
breach|store/a.c|#include <lua.h>
breach|store/a.c|#include <sys/socket.h>
breach|store/a.c|uint64_t t = time(NULL);
breach|store/a.c|#  include "node/server/conn/conn.h"
breach|raft/a.c|#include "store/store.h"
breach|raft/a.c|#include <sqlite3.h>
breach|raft/log/log.c|#include <openssl/ssl.h>
breach|node/server/a.c|#include <raft.h>
breach|node/server/a.c|#include <raft/uv.h>
breach|node/server/a.c|#include <sqlite3.h>
breach|node/server/a.c|#include "node/client/client.h"
breach|node/resp/a.c|#include "node/server/conn/conn.h"
breach|node/resp/a.h|#include <uv.h>
breach|node/client/a.c|#include "store/codec/command.h"
breach|node/cli/a.c|#include "node/server/member/node.h"
breach|node/cli/a.c|#include <lua.h>
breach|lua/native/core.c|#include "store/codec/command.h"
breach|node/server/a.c|#include "conn.h"
breach|node/server/a.c|#include "node/../store/rows.h"
breach|node/server/a.c|#include <curl/curl.h>
breach|raft/uv.h|
breach|lua/lua.h|
breach|node/util/a.h|
breach|raft/fixture.h|
breach|include/a.h|
breach|store/rows/a.c|#include "store/store.h"
breach|store/ops/a.c|#include "store/script/script.h"
breach|store/ops/a.c|uint64_t t = time(NULL);
breach|raft/log/a.c|#include "raft/replica.h"
breach|node/server/cluster/a.c|#include "node/server/conn/conn.h"
breach|node/server/cluster/a.c|#include <uv.h>
breach|node/server/conn/a.c|#include "node/server/commands/commands.h"
breach|node/ui/a.c|int page;
fine|store/script/a.c|#include <lua.h>
fine|store/rows/a.c|#include <sqlite3.h>
fine|raft/link/tls.c|#include <openssl/ssl.h>
fine|node/server/cluster/a.c|#include "store/codec/command.h"
fine|node/server/conn/a.c|#include "node/resp/resp.h"
fine|node/client/a.c|#include <sys/socket.h>
fine|lua/native/core.c|#include <lauxlib.h>
fine|lua/native/core.c|#include "node/client/client.h"
fine|tests/unit/a.c|#include <sqlite3.h>
CASES
    if check_circles "$rooms"$'node/server/events | | node/server/commands\n' >/dev/null; then
        echo "layers.sh: self-test: a circle of rooms was not reported"
        failed=1
    fi
    [ $failed -eq 0 ] && echo "layers.sh: every planted breach was caught"
    return $failed
}

case ${1:-} in
--self-test) self_test ;;
*) check_tree "${1:-$(dirname "$self")/../..}" ;;
esac
