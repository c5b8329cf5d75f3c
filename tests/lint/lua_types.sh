#!/usr/bin/env bash
# lua_types.sh BUILD_DIR - checks the type annotations of the Lua client with lua-language-server.
#
# Every file under lua/ is checked, except those in lua_untyped.txt. The check runs on a copy that has one more file,
# with a planted type error, and fails unless that error is the only finding.
#
# Debian has no package of lua-language-server. If it is not in PATH, micromamba installs it in BUILD_DIR. If that is
# not possible either, the check is skipped. If CI is set, a failed installation is a failure.
set -euo pipefail
build=$(realpath -m "${1:?usage: lua_types.sh BUILD_DIR}")
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
prefix=$build/lua-language-server
PATH=$PATH:$prefix/libexec/lua-language-server/bin # The wrapper in bin/ fails if the path has a space.

# The counts tell deploy/test that this skip is not a failure, even in CI.
skip() {
    echo "skip Lua types: lua-language-server is not installed, and $1"
    echo "0 passed, 0 failed, 1 skipped"
    exit 0
}

if ! command -v lua-language-server >/dev/null; then
    command -v micromamba >/dev/null || skip "neither is micromamba"
    rm -rf "$prefix"
    timeout 300 micromamba create -y -p "$prefix" -c conda-forge lua-language-server=3.17.1 ||
        { rm -rf "$prefix" && [ -z "${CI+set}" ] && skip "micromamba could not install it" || exit 1; }
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -r lua "$work/"
cp tests/lint/lua_types.json "$work/lua/.luarc.json"
# The other files use the types that these files declare, so they stay in the copy.
grep -v '^#' tests/lint/lua_untyped.txt | (cd "$work" && xargs sed -i '1i ---@diagnostic disable')
# The annotations allow the nil of `raise = false`, which the examples never get.
sed -i '1i ---@diagnostic disable: need-check-nil' "$work"/lua/examples/*.lua
echo 'return require("state.runtime.integers").from_text({})' >"$work/lua/state/planted.lua"

# The program's exit status only says that there are findings.
lua-language-server --check "$work/lua" --checklevel Warning --check_format json --check_out_path "$work/findings.json" \
    --logpath "$work/log" --metapath "$work/meta" >"$work/output" 2>&1 || true
[ -s "$work/findings.json" ] || { cat "$work/output" && echo "FAIL lua-language-server reported nothing" && exit 1; }

/usr/bin/python3 - "$work/findings.json" <<'PYTHON'
import json, sys
found = [("lua/" + uri.rsplit("/lua/", 1)[1], finding)
         for uri, findings in sorted(dict(json.load(open(sys.argv[1]))).items()) for finding in findings]
errors = ["%s:%d: %s: %s" % (path, finding["range"]["start"]["line"] + 1, finding["code"], finding["message"])
          for path, finding in found if path != "lua/state/planted.lua"]
if ("lua/state/planted.lua", "param-type-mismatch") not in [(path, finding["code"]) for path, finding in found]:
    errors.append("FAIL lua-language-server did not find the planted type error")
sys.exit("\n".join(errors) or 0)
PYTHON
