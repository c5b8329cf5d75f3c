# shellcheck shell=bash
# arguments.sh - for the scripts that take no options. A script's help is the comment at its top.

print_help() { sed -nE '2,/^[^#]/s/^# ?//p' "$0"; }

# check_arguments MIN MAX ARGUMENT... - exit after --help, an option, or the wrong number of arguments.
check_arguments() {
    local min=$1 max=$2 argument
    shift 2
    for argument in "$@"; do
        case $argument in
        -h | --help) print_help && exit 0 ;;
        -*) echo "${0##*/}: unknown option '$argument'; try --help" >&2 && exit 2 ;;
        esac
    done
    [ $# -ge "$min" ] && [ $# -le "$max" ] || { print_help >&2 && exit 2; }
}
