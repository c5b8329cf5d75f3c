# shellcheck shell=bash
# system.sh - stops a script on a system that it does not support. This file also runs in the bash 3.2 of macOS.

# unsupported REASON
unsupported() {
    printf '%s: %s\nSee docs/operating/installing.md#supported-systems\n' "${0##*/}" "$1" >&2
    exit 1
}

system_name() { (. /etc/os-release && echo "${PRETTY_NAME:?}") 2>/dev/null || echo Linux; }

require_linux() {
    local system
    system=$(uname -s)
    [ "$system" != Darwin ] || system=macOS
    [ "$system" = Linux ] ||
        unsupported "Holdfast runs only on Linux, but this system is $system. Use a container or a Linux virtual machine."
}

require_server_platform() {
    require_linux
    case $(uname -m) in
    x86_64 | aarch64) ;;
    *) unsupported "the Holdfast server needs an x86-64 or arm64 CPU, but this one is $(uname -m). Run the nodes elsewhere, and connect with a Redis client." ;;
    esac
}

# needs_debian PROBLEM
needs_debian() {
    unsupported "this script needs the packages of Debian 12 or 13, but $(system_name) $1. Use the archive, whose 'holdfast dev' starts a cluster, or build with CMake."
}
