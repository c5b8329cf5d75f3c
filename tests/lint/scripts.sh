#!/usr/bin/env bash
# scripts.sh - runs the linters for Python, shell and Lua.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
tests/lint/python.sh &
python=$!
grep -rlIZE '^#!.*(ba)?sh$' .ci deploy tests --exclude-dir=corpus --exclude='*.py' | xargs -0 shellcheck --external-sources --severity=warning
luacheck=(luacheck --quiet --no-color --no-max-line-length)
# The client and its tests may use only what all Lua versions have in common.
"${luacheck[@]}" --std min lua tests/lua --ignore 211/_ENV --exclude-files 'tests/lua/sloth/*'
# No file of the client may depend on the program's globals.
grep -rLxF 'local _ENV = require "state.runtime.standard"()' lua/holdfast.lua lua/state --exclude={standard,version}.lua |
    awk '{ print $0 " does not begin with the standard environment; see lua/state/runtime/standard.lua" } END { exit NR > 0 }'
"${luacheck[@]}" --std lua54 tests deploy --exclude-files 'tests/lua/**'
# These files are tasks as a workflow of Sloth Runner has them, with its globals.
"${luacheck[@]}" --std min tests/lua/sloth --allow-defined-top --read-globals state task
find .ci deploy tests -name corpus -prune -o -type f ! -perm -u+x -exec awk '/^#!/ { print FILENAME " is not executable"; bad = 1 } { nextfile } END { exit bad }' {} +
wait $python
