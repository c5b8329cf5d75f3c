#!/usr/bin/env bash
# gopher.sh [BUILD_DIR] - the Lua client, its examples and its tests avoid the code that gopher-lua compiles wrongly.
set -euo pipefail
build=$(realpath "${1:-build}")
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
GO111MODULE=off GOPATH=/usr/share/gocode GOFLAGS='' GOCACHE=$build/manual/go-cache \
    go build -o "$build/gopher_lint" tests/lint/gopher/main.go

for planted in 'for k in next, t do end' 'return (f())' 'a, b = f(), 1' 'a, b = c or {}, 1' 'a, t.k = 1, b' \
    'a, b = b, a' 'x = a and b or x' 'local function g(x) x = x or f() end'; do
    found=$("$build/gopher_lint" <(echo "$planted") || true)
    [[ $found == *'in gopher-lua'* ]] || { echo "FAIL the check misses: $planted" && exit 1; }
done
find lua tests/lua tests/bench -name '*.lua' -exec "$build/gopher_lint" {} +
