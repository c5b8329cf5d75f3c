#!/usr/bin/env bash
# python_types.sh - runs mypy on the Python files that are neither named test_* nor listed in python_exempt.txt.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
cache=$(mktemp -d)
trap 'rm -rf "$cache"' EXIT
mypy=(/usr/bin/python3 -m mypy --config-file tests/lint/mypy.ini --cache-dir "$cache" --no-error-summary)

"${mypy[@]}" deploy/python/holdfast deploy/site
# Different suites have modules of the same name, so mypy checks one suite at a time.
for suite in tests/*/; do
    find "$suite" -name '*.py' ! -name 'test_*' | { grep -vxFf tests/lint/python_exempt.txt || true; } |
        MYPYPATH=$suite:tests/harness:tests/compat:tests/arm64:deploy/python xargs -r "${mypy[@]}" --explicit-package-bases
done
