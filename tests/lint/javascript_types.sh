#!/usr/bin/env bash
# javascript_types.sh BUILD_DIR - checks the JSDoc types of the JavaScript files with tsc.
#
# Every file outside tests/ is checked, except those in javascript_untyped.txt. The check runs on a copy that has one more
# file, with planted errors, and fails unless those errors are the only findings.
set -euo pipefail
build=$(realpath -m "${1:?usage: javascript_types.sh BUILD_DIR}")
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
[ -n "${HOLDFAST_NODE_MODULES:-}" ] || tests/harness/install_node_modules.sh "$build"
tsc=$(realpath "${HOLDFAST_NODE_MODULES:-$build/npm/node_modules}/typescript/bin/tsc")

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
find deploy docs lua node raft store -regex '.*\.[cm]?js' -exec cp --parents -t "$work" {} +
cp tests/lint/javascript_types.json "$work/tsconfig.json"
# The other files use the types that these files declare, so they stay in the copy.
grep -v '^#' tests/lint/javascript_untyped.txt | (cd "$work" && xargs sed -i '1i // @ts-nocheck')
cd "$work"

planted=node/server/web/site/planted.js
cat >$planted <<'JS'
import { post } from "./base/api.js";
export const hasWrongType = () => post(5);
export const lacksAnnotation = (path) => post(path);
JS

findings=$(node "$tsc" --pretty false) || true # The planted errors always make it fail.
! grep -v -e "^$planted(" -e '^$' <<<"$findings" || exit 1
[[ $findings == *"$planted(2,"*TS2345*"$planted(3,"*TS7006* ]] || { echo "FAIL tsc misses the planted errors: $findings" && exit 1; }
