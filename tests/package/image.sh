#!/usr/bin/env bash
# image.sh - execute the stages of the Dockerfile in clean Debian 13 trees, and run the result with a read-only root.
# The build context is the source tree, and then the directory that `deploy/package 13` has written. Needs root.
set -euo pipefail
umask 022
# shellcheck source=deploy/debian/trees.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../deploy/debian/trees.sh"
dockerfile=$top/deploy/containers/Dockerfile
stages=$work/image
declare -A config

die() {
    echo "image.sh: $*" >&2
    exit 1
}

# copy_context SOURCE TARGET - the ignore file excludes everything, includes some names, and excludes some paths again.
copy_context() (
    local line included=() excluded=()
    shopt -s nullglob
    cd "$1"
    while read -r line; do
        case $line in
        '#'* | '*') ;;
        '!'*) for name in ${line#!}; do [ ! -e "$name" ] || included+=("$name"); done ;;
        *) excluded+=("--exclude=$line") ;;
        esac
    done <"$dockerfile.dockerignore"
    mkdir -p "$2"
    tar -c --anchored "${excluded[@]}" "${included[@]}" | tar -x --no-same-owner -C "$2"
)

# build CONTEXT - leaves the last stage in $tree, and the instructions that only configure the image in $config.
build() {
    local instruction rest words
    while read -r -u 3 instruction rest; do
        read -r -a words <<<"$rest"
        case "$instruction $rest" in
        'FROM '*/debian:13-slim*)
            tree=$stages/${words[2]:-final}
            copy_clean_tree 13 "$tree"
            ;;
        'COPY . '*) copy_context "$1" "$tree${words[1]}" ;;
        'COPY --from='*) cp "$stages/${words[0]#--from=}"${words[1]} "$tree${words[2]}" ;;
        'RUN '*) in_tree "$tree" sh -c "$rest" ;;
        'USER '* | 'ENV '* | 'VOLUME '* | 'EXPOSE '* | 'ENTRYPOINT '*) config[$instruction]=$rest ;;
        *) die "this script does not implement: $instruction $rest" ;;
        esac
    done 3< <(sed -z 's/\\\n//g' "$dockerfile" | grep -v '^#\|^$')
}

check_contents() {
    local path
    for path in usr/bin/{cc,gcc,clang-22,cmake} source build packages; do
        [ ! -e "$tree/$path" ] && [ ! -L "$tree/$path" ] || die "the image contains /$path"
    done
}

# Runs in namespaces of its own. The node is process 1, and only the volume and /tmp are writable.
try_image() {
    local tree=$1 user=$2 volume=$3 variables=$4 entrypoint=$5 path inside
    read -r -a inside <<<"env -i PATH=/usr/bin TMPDIR=/tmp HOLDFAST_REQUIREPASS=p HOLDFAST_PASSWORD=p $variables /usr/sbin/chroot --userspec $user"
    inside+=("$tree")
    ip link set lo up
    for path in "" "$volume" /tmp; do mount --bind "$tree$path" "$tree$path"; done
    mount -o remount,bind,ro "$tree"
    unshare --pid --fork "${inside[@]}" "$entrypoint" --metrics-listen 127.0.0.1:7601 &
    "${inside[@]}" sh -exc 'holdfast --timeout 1m set k v
        holdfast export /tmp/keys; holdfast del k; holdfast import /tmp/keys; test "$(holdfast get k)" = v
        holdfast schedule set nightly "30 2 * * *" reports --zone Europe/Berlin
        curl -s --fail-with-body http://127.0.0.1:7601/readyz
        ! touch /backups/file'
    pkill -TERM -P $!
    wait $!
}

run_image() {
    unshare --mount --net --pid --mount-proc --kill-child bash -euc "$(declare -f try_image); try_image \"\$@\"" bash \
        "$tree" "${config[USER]}" "${config[VOLUME]}" "${config[ENV]}" "$(tr -d '[]"' <<<"${config[ENTRYPOINT]}")"
}

mkdir -p "$stages"
for context in "$top" "$work/debian13"; do
    build "$context"
    check_contents
    run_image
done
rm -rf --one-file-system "$stages"
