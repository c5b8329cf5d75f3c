#!/usr/bin/env bash
# python.sh - runs flake8 on the Python client and the tests.
# The files in python_exempt.txt are checked only for mistakes, such as undefined names.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
EXEMPT=tests/lint/python_exempt.txt

# This also fails if a listed file no longer exists.
grep -v '^#' $EXEMPT | xargs /usr/bin/python3 -m flake8 --select=F,E9
find tests -name '*.py' | grep -vxFf $EXEMPT |
    xargs /usr/bin/python3 -m flake8 --max-line-length=120 tests/libraries deploy/python/holdfast deploy/site
