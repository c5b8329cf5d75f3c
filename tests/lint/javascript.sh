#!/usr/bin/env bash
# javascript.sh BUILD_DIR - runs ESLint on all JavaScript files.
#
# Debian's ESLint 6.4 cannot parse the operators ?. and ??, so a pinned version is installed from npm in BUILD_DIR.
set -euo pipefail
build=$(realpath -m "${1:?usage: javascript.sh BUILD_DIR}")
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
[ -n "${HOLDFAST_NODE_MODULES:-}" ] || tests/harness/install_node_modules.sh "$build"
export NODE_PATH=${HOLDFAST_NODE_MODULES:-$build/npm/node_modules}
eslint() { node "$NODE_PATH/eslint/bin/eslint.js" --config tests/lint/eslint.config.js --max-warnings 0 "$@"; }

# finds FILE CODE - fail unless ESLint would report an undefined name in a new file with this code.
finds() {
    [[ $(eslint --stdin --stdin-filename "$1" <<<"$2") == *no-undef* ]] || { echo "FAIL ESLint misses '$2' in $1" && exit 1; }
}
finds node/server/web/site/planted.js 'process.exit(0);'
finds tests/planted.js 'document.close();'
eslint '{node,tests,deploy,docs,lua}/**/*.{js,cjs,mjs}'
