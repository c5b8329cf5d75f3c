# shellcheck shell=bash
# What the scripts that run inside a tree share.
set -Eeuo pipefail
trap 'echo "FAIL line $LINENO: $BASH_COMMAND"' ERR

# shellcheck disable=SC2034
LUAS=(lua5.1 lua5.3 lua5.4 luajit)

fails() { ! "$@"; }
says() { grep -E -- "$1" < <("${@:2}" 2>&1 || true); }
ask() { holdfast --timeout 2m "$@"; }

eventually() {
    local end=$((SECONDS + 300))
    until "$@"; do
        [ $SECONDS -lt $end ] || { echo "FAIL never: $*" && return 1; }
        sleep 1
    done
}

# Of node $1 of three on this machine.
settings() {
    printf '%s\n' "node_id = $1" "listen = 127.0.0.1:740$1" 'members = 1=127.0.0.1:7501,2=127.0.0.1:7502,3=127.0.0.1:7503' \
        'election_timeout_ms = 5s' 'heartbeat_ms = 500' 'request_timeout_ms = 30s' 'segment_bytes = 1m'
}

# archive_steps PAGE - the manual's commands that install the archive, for root.
archive_steps() { sed -n '/^## Install the archive/,/^## /p' "$1" | grep -E '^(tar|sudo holdfast-)' | sed 's/^sudo //'; }
