#!/usr/bin/env bash
# coverage.sh BUILD_DIR - print which lines of the product's C files the tests have executed in a coverage build.
# Threads and killed processes can leave counters that do not add up, which gcovr would take for an error.
set -euo pipefail
build=$(realpath "${1:?usage: coverage.sh BUILD_DIR}")
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
mapfile -t objects < <(find "$build/CMakeFiles" -maxdepth 1 \( -name 'hf_*' -o -name 'holdfast*' -o -name 'state_core_*' \))
gcovr -j "$(nproc)" --gcov-ignore-parse-errors --root . --filter '(node|raft|store|lua)/' "${objects[@]}"
