#!/usr/bin/env bash
# python.sh - runs flake8 on the Python client and the tests, and mypy on the files that are not named test_*.
# The files in python_exempt.txt are checked only for mistakes, such as undefined names.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
EXEMPT=tests/lint/python_exempt.txt
cache=$(mktemp -d)
trap 'rm -rf "$cache"' EXIT

# checked DIR [FIND_TEST...] - list the files that are not exempt.
checked() { find "$@" -name '*.py' | { grep -vxFf $EXEMPT || true; }; }

# This also fails if a listed file no longer exists.
grep -v '^#' $EXEMPT | xargs /usr/bin/python3 -m flake8 --select=F,E9
checked tests | xargs /usr/bin/python3 -m flake8 --max-line-length=120 tests/libraries deploy/python/holdfast deploy/site
/usr/bin/python3 -m mypy --config-file tests/lint/mypy.ini --cache-dir "$cache" --no-error-summary deploy/python/holdfast deploy/site
# Different suites have modules of the same name, so mypy checks one suite at a time.
for suite in tests/*/; do
    checked "$suite" ! -name 'test_*' | MYPYPATH=$suite:tests/harness:deploy/python xargs -r /usr/bin/python3 -m mypy \
        --config-file tests/lint/mypy.ini --cache-dir "$cache" --explicit-package-bases --no-error-summary
done
