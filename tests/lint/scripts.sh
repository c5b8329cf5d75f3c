#!/usr/bin/env bash
# scripts.sh - mistakes in Python and shell; their style is not judged.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
/usr/bin/python3 -m flake8 --select=F,E9 tests
grep -rlZE '^#!.*(ba)?sh$' .ci deploy tests --exclude-dir=corpus --exclude='*.py' | xargs -0 shellcheck --external-sources --severity=warning
