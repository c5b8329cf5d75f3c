#!/usr/bin/env bash
# layers.sh [BUILD_DIR] - check that each module uses only what deploy/modules.cmake allows: in its #include lines, and
# with BUILD_DIR also in the symbols of its object files. The symbols also reveal cycles of calls between the files of
# one module (file_cycles.py). Prints each violation, and exits with 1 if there is one.
# layers.sh --list-cycles BUILD_DIR prints the current cycles in the format of known_cycles.txt.
# layers.sh --self-test plants violations in a scratch tree, and fails unless exactly those are reported.
set -euo pipefail
top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)

# One line for each module: its directory, and then what it may use.
modules=$(sed 's/#.*//' "$top/deploy/modules.cmake" | tr '\n)' ' \n' | sed -n 's/^ *module(//p' |
    sed -E '/^(raft|store\/base)/!s|$| store/base|')

export ADVICE='; allow a lower module in deploy/modules.cmake, or call a higher one through a function pointer'

# check_order MODULES - a module may use only earlier ones, so there can be no cycle.
check_order() {
    awk '{
            for (i = 2; i <= NF; i++)
                if ($i !~ /^lib_/ && !($i in earlier)) {
                    print "deploy/modules.cmake: " $1 " uses " $i ", which is not listed before it"
                    bad = 1
                }
            earlier[$1] = 1
        }
        END { exit bad }' <<<"$1"
}

# list_symbols BUILD_DIR - prints "MODULE SOURCE SYMBOL TYPE" for each external symbol. Object files that are left over
# from a deleted source, or from the library that a source was in before, are ignored.
list_symbols() {
    local object source
    find "$1/CMakeFiles" -name '*.c.o' | sort | while read -r object; do
        source=${object##*.dir/}
        [[ ! $source =~ ^(store|raft|node|lua)/ || ! -e ${source%.o} ]] || printf '%s\0' "$object"
    done | xargs -0 -r nm --extern-only --portability --print-file-name |
        sed -E 's|.*/([^/]*)\.dir/|\1 |; s|\.o: | |' | awk '
        {
            module = $2 ~ /^store\/script\// ? "store/script" : substr($2, 1, match($2, /\/[^\/]*$/) - 1)
            library = "hf_" module
            gsub("/", "_", library)
        }
        $1 == library || $1 !~ /^hf_/ { print module, $2, $3, $4; found = 1 }
        END { if (!found) { print "layers.sh: the build directory has no object files" >"/dev/stderr"; exit 1 } }'
}

# check_symbols <SYMBOLS - includes alone would miss a function that a lower header declares and a higher module
# defines.
check_symbols() {
    MODULES=$modules awk '
        BEGIN {
            split(ENVIRON["MODULES"], rows, "\n")
            for (r in rows)
                for (i = split(rows[r], c, " "); i > 0; i--) may[c[1], c[i]] = 1
        }
        $4 == "U" { used[$0] = 1; next }
        { owners[$3] = owners[$3] " " $1 }
        END {
            for (use in used) {
                split(use, u, " ")
                allowed = !(u[3] in owners)
                if (!allowed)
                    for (i = split(owners[u[3]], c, " "); i > 0; i--) allowed += may[u[1], c[i]]
                if (!allowed) { print u[2] ": " u[1] "/ may not use " u[3] " of " c[1] "/" ENVIRON["ADVICE"]; bad = 1 }
            }
            exit bad
        }'
}

# file_cycles [--list] <SYMBOLS
file_cycles() { /usr/bin/python3 "$top/tests/lint/file_cycles.py" "$@"; }

# A header of one of our rooms may be included only by the path from the top of the tree; a system header must be in
# this list or belong to a library that the room is allowed.
check_includes() {
    { find store raft node lua -type f -name '*.[ch]' -print0 2>/dev/null || true; } | sort -z | MODULES=$modules xargs -0 -r awk '
        BEGIN {
            split("assert ctype errno fcntl fenv float fnmatch ftw iconv inttypes limits locale math pthread sched semaphore setjmp signal spawn " \
                  "stdarg stdatomic stdckdint stdcountof stddef stdint stdio stdlib string strings sys/file sys/ioctl " \
                  "search sys/param sys/queue sys/mman sys/sendfile sys/prctl sys/random sys/resource sys/stat sys/statvfs sys/time sys/types sys/uio sys/utsname " \
                  "sys/wait sys/xattr sysexits time unistd wchar dirent getopt glob libgen malloc endian byteswap immintrin " \
                  "nmmintrin x86intrin arm_acle cpuid sys/auxv sys/statfs sys/sysinfo sys/sysmacros sys/syscall pwd grp syslog " \
                  "dlfcn link regex termios linux/fs linux/falloc sanitizer/lsan_interface", c)
            for (i in c) plain[c[i] ".h"] = 1
            split("sys/socket netinet/in netinet/tcp arpa/inet netdb poll sys/poll sys/select sys/un sys/epoll net/if sys/eventfd " \
                  "linux/netlink linux/sock_diag linux/inet_diag", c)
            for (i in c) socket[c[i] ".h"] = 1
            field = "cx->(level|identity|clock_ms|now_ms|value_bytes_max|database|keys|work[.]limit|batch|footprint|" \
                    "scratch|ready|versions|scripts|hooks)([.][a-z_]+)?"
            changes_context = field "( [-+|&^]?= |[+][+]|--)|([+][+]|--)" field "[;,) ]"
            split(ENVIRON["MODULES"], rows, "\n")
            for (r in rows) {
                split(rows[r], c, " ")
                for (i in c) may[c[1], c[i]] = 1
            }
        }
        function room_of(path) {
            sub(/\/[^\/]*$/, "", path)
            return match(path, /^store\/script\//) ? substr(path, 1, RLENGTH - 1) : path
        }
        function library_of(h) {
            if (h ~ /^sqlite3(ext)?\.h$/) return "lib_sqlite"
            if (h ~ /^xxh(ash|3)\.h$/) return "lib_xxhash"
            if (h ~ /^(lua5\.4\/)?(lua|lauxlib|lualib|luaconf)\.h$/) return "lib_lua"
            if (h ~ /^raft\.h$/ || h ~ /^raft\//) return "lib_raft"
            if (h ~ /^uv\.h$/ || h ~ /^uv\//) return "lib_uv"
            if (h ~ /^openssl\//) return "lib_ssl"
            if (h ~ /^jansson/) return "lib_jansson"
            if (h in socket) return "lib_sockets"
            if (h ~ /^microhttpd/) return "lib_microhttpd"
            if (h ~ /^gnutls\//) return "lib_gnutls"
            if (h ~ /^isa-l\//) return "lib_isal"
            return ""
        }
        function breach(text) { printf "%s:%d: %s\n", FILENAME, FNR, text; bad = 1 }
        FNR == 1 { room = room_of(FILENAME); if (!may[room, room]) breach(room "/ is not listed in deploy/modules.cmake") }
        room ~ /^store/ && FILENAME !~ /^store\/base\/clock\.[ch]$/ &&
            /clock_wall_|CLOCK_REALTIME|gettimeofday *\(|[^a-z_]time *\( *(NULL|0) *\)/ { breach("store/ must not know the time of day") }
        room ~ /^store\// && room != "store/context" && (/cx->(keyspace|listeners)/ || $0 ~ changes_context) {
            breach("an op may not touch this field of the context: store/context/op_context.h names its owner")
        }
        !/^[[:space:]]*#[[:space:]]*include[[:space:]]/ { next }
        match($0, /"[^"]*"/) {
            h = substr($0, RSTART + 1, RLENGTH - 2)
            if (h !~ /^(store|raft|node|lua)\// || h ~ /(^|\/)\.\.?\//)
                breach("\"" h "\": name our headers by their path from the top of the tree, others with <>")
            else if (!may[room, room_of(h)] && h != "store/base/minmax.h")
                breach(room "/ may not include " h ENVIRON["ADVICE"])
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
        echo "$path: put a helper into the module that needs it, or into store/base" && bad=1
    done < <(find . -path ./.git -prune -o -path './build*' -prune -o -path ./run -prune -o -type d \
        \( -name util -o -name utils -o -name common -o -name misc -o -name include \) -printf '%P\n')
    return "$bad"
}

check_tree() {
    local bad=0 symbols
    cd "$1"
    check_order "$modules" || bad=1
    check_includes || bad=1
    check_names || bad=1
    if [ -n "${2:-}" ]; then
        symbols=$(list_symbols "$2") || return 1
        check_symbols <<<"$symbols" || bad=1
        file_cycles <<<"$symbols" || bad=1
    fi
    return "$bad"
}

# plant FILE LINE: a scratch tree with one file of one line.
plant() {
    mkdir -p "$(dirname "$1")"
    printf '%s\n' "$2" >>"$1"
}

# links USER OWNER - does the check accept a file in the module USER that calls a function of the module OWNER?
links() (
    cd "$(mktemp -d -p "$scratch")" || exit
    plant "$1/a.c" 'void f(void); void g(void) { f(); }'
    plant "$2/a.c" 'void f(void) {}'
    for module in "$@"; do
        mkdir -p "build/CMakeFiles/a.dir/$module" && cc -c "$module/a.c" -o "build/CMakeFiles/a.dir/$module/a.c.o"
    done
    check_tree . build >/dev/null
)

# expect_cycles REPORT KNOWN NAME=BODY... - compiles each function NAME in a file raft/NAME.c. With KNOWN as the list of
# known cycles, the check must fail and print REPORT, or pass if REPORT is empty. A REPORT may span lines.
expect_cycles() (
    local report=$1 known=$2 function name output status=0
    shift 2
    cd "$(mktemp -d -p "$scratch")" && mkdir -p build/CMakeFiles/hf_raft.dir/raft || exit
    plant tests/lint/known_cycles.txt "$known"
    plant all.h 'void a(void), b(void), c(void), d(void); extern void (*hook)(void);'
    for function in "$@"; do
        name=${function%%=*}
        plant "raft/$name.c" "void $name(void) { ${function#*=} }"
        cc -O2 -include all.h -c "raft/$name.c" -o "build/CMakeFiles/hf_raft.dir/raft/$name.c.o" || exit
    done
    output=$(check_tree . build | tr -s ' \n' ' ') || status=1
    if [ -z "$report" ]; then [ $status -eq 0 ]; else [[ $status -eq 1 && $output == *"$report"* ]]; fi && exit
    echo "layers.sh: self-test: expected '$report' for $* and the known cycles '$known', but got '$output'"
    exit 1
)

self_test_cycles() {
    local failed=0 ab='raft/a.c uses b of raft/b.c' ba='raft/b.c uses a of raft/a.c' ca='raft/c.c uses a of raft/a.c'
    expect_cycles '' '' 'a=b(); c();' 'b=c();' 'c=/* a() */ (void)"a()";' || failed=1
    expect_cycles "$ab raft/b.c uses c of raft/c.c $ca" '' 'a=b();' 'b=c();' 'c=a();' || failed=1
    expect_cycles "$ab $ba" '' 'a=b();' 'b=hook = a;' || failed=1
    expect_cycles "$ab $ba" '' 'a=b();' 'b=if (0) a();' || failed=1
    # Of two cycles, the shorter one is reported.
    expect_cycles 'calls: raft/b.c uses c of raft/c.c raft/c.c uses b' '' 'a=b();' 'b=c();' 'c=a(); b();' || failed=1
    expect_cycles '' 'raft: a.c b.c' 'a=b();' 'b=a();' 'c=a();' || failed=1
    # A file joins a known cycle, and two known cycles merge.
    expect_cycles "$ca" 'raft: a.c b.c' 'a=b();' 'b=a(); c();' 'c=a();' || failed=1
    expect_cycles "$ca" 'raft: a.c b.c raft: c.c d.c' 'a=b(); c();' 'b=a();' 'c=a(); d();' 'd=c();' || failed=1
    # Stale entries.
    expect_cycles 'no cycle includes raft/c.c' 'raft: a.c b.c c.c' 'a=b();' 'b=a();' 'c=a();' || failed=1
    expect_cycles 'no cycle includes raft/gone.c' 'raft: a.c b.c gone.c' 'a=b();' 'b=a();' || failed=1
    expect_cycles 'has split' 'raft: a.c b.c c.c d.c' 'a=b();' 'b=a();' 'c=d();' 'd=c();' || failed=1
    return $failed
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
        (check_tree "$scratch/tree") >"$scratch/said" || said=1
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
breach|raft/a.c|#include "store/base/buf.h"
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
breach|store/ops/a.c|#include "store/script/library/lib.h"
breach|store/ops/a.c|uint64_t t = time(NULL);
breach|raft/log/a.c|#include "raft/replica.h"
breach|node/server/cluster/a.c|#include "node/server/conn/conn.h"
breach|node/server/cluster/a.c|#include <uv.h>
breach|node/server/guards/a.c|#include "node/server/member/status/facade.h"
breach|node/server/conn/a.c|#include "node/server/commands/commands.h"
breach|node/ui/a.c|int page;
breach|store/ops/a.c|int64_t now = clock_wall_ms();
breach|store/base/a.c|int64_t now = clock_wall_us();
breach|store/ops/a.c|due_clear(cx->keyspace.due, space);
breach|store/ops/a.c|cx->footprint.max = 0;
breach|store/ops/a.c|cx->footprint.grown++;
breach|store/ops/a.c|--cx->clock_ms;
breach|store/ops/a.c|cx->batch = other;
fine|store/script/a.c|cx->scripts->trial = TRIAL_WRITES;
fine|store/ops/a.c|return cx->batch.node == 0;
fine|store/context/a.c|cx->footprint.max = 0;
fine|store/base/clock.c|clock_gettime(CLOCK_REALTIME, &now);
fine|store/script/a.c|#include <lua.h>
fine|store/script/frozen/a.c|#include "store/script/library/lib.h"
breach|node/server/member/backup/a.c|#include "node/server/member/peers/queries.h"
breach|node/server/member/a.c|#include "node/server/member/status/status.h"
fine|node/server/member/peers/a.c|#include "node/server/member/backup/saver.h"
fine|store/rows/a.c|#include <sqlite3.h>
fine|raft/tls/a.c|#include <openssl/ssl.h>
fine|node/server/cluster/a.c|#include "store/codec/command.h"
fine|node/server/conn/a.c|#include "node/resp/resp.h"
fine|node/client/a.c|#include <sys/socket.h>
fine|lua/native/core.c|#include <lauxlib.h>
fine|lua/native/core.c|#include "node/client/client.h"
fine|tests/unit/a.c|#include <sqlite3.h>
CASES
    if check_order $'store/base store/text\nstore/text store/base' >/dev/null; then
        echo "layers.sh: self-test: a cycle of modules was not reported"
        failed=1
    fi
    if ! links store/ops store/context || links store/context store/ops; then
        echo "layers.sh: self-test: expected a report for the symbol of a higher module, and only for that"
        failed=1
    fi
    self_test_cycles || failed=1
    [ $failed -eq 0 ] && echo "layers.sh: every planted breach was caught"
    return $failed
}

case ${1:-} in
--self-test) self_test ;;
--list-cycles)
    build=$(realpath "${2:?name the build directory}")
    cd "$top"
    list_symbols "$build" | file_cycles --list
    ;;
*) check_tree "$top" "${1:+$(realpath "$1")}" ;;
esac
