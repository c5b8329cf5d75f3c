# shellcheck shell=bash
# system.sh - stops a script on a system, or with tools, that it does not support.
# This file also runs in the bash 3.2 of macOS.

# unsupported REASON [SECTION]
unsupported() {
    printf '%s: %s\nSee docs/operating/installing.md#%s\n' "${0##*/}" "$1" "${2:-supported-systems}" >&2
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

require_apt() { command -v dpkg-query >/dev/null && command -v apt-get >/dev/null || needs_debian "has no apt-get or dpkg-query"; }

# version_of COMMAND... - print the first version number in the output.
version_of() { "$@" 2>/dev/null | sed -nE '1s/^[^0-9]*([0-9]+(\.[0-9]+)*).*/\1/p'; }

# lacks COMMAND NAME VERSION LEAST - print the problem unless VERSION is LEAST or later.
lacks() {
    if [ -z "$3" ]; then
        echo "'$1' is not installed"
    elif ! printf '%s\n' "$4" "$3" | sort --check=quiet --version-sort; then
        echo "'$1' is $2 $3"
    fi
}

# deploy/compiler.cmake makes the same check for those who run CMake themselves.
compiler_problem() {
    local cc=${CC:-cc} name=GCC least=16
    # shellcheck disable=SC2086 # CC may include a launcher or options.
    [[ $($cc --version 2>/dev/null) != *clang* ]] || name=Clang least=22
    # shellcheck disable=SC2086
    lacks "$cc" $name "$(version_of $cc -dumpversion)" $least
}

# require_tools [node] - reports all old and missing tools in one message.
require_tools() {
    local needed='GCC 16 (or Clang 22) and CMake 4.4' problems
    require_apt # Newer tools would not help on another system.
    [ $# -eq 0 ] || needed='GCC 16 (or Clang 22), CMake 4.4 and Node.js 26'
    problems=$(
        compiler_problem
        lacks cmake CMake "$(version_of cmake --version)" 4.4
        [ $# -eq 0 ] || lacks node Node.js "$(version_of node --version)" 26
    )
    [ -z "$problems" ] || unsupported "this script needs $needed, or later versions, but ${problems//$'\n'/, and }.
Put newer tools first in PATH, or name the compiler in CC." build-tools
}
