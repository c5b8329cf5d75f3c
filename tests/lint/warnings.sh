#!/usr/bin/env bash
# warnings.sh - the CLI has no warnings, because a script never sees one. A message is a failure (ctl_say), a note about
# a result that is right and complete (ctl_note), or a loss (node/cli/base/loss.h).
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
warning='ctl_say\(\s*CTL_OK\b|(?i:"warning[: ]|\\nwarning\b|: warning\b)'

for sample in 'ctl_say(CTL_OK, "x")' $'ctl_say(\n    CTL_OK,' 'ctl_note("warning: x")' 'puts("holdfast: WARNING x")'; do
    grep -qzP -e "$warning" <<<"$sample" || { echo "warnings.sh: the search misses: $sample" && exit 1; }
done
if grep -rlzP --include='*.[ch]' -e "$warning" node/cli; then
    echo "warnings.sh: these files print a warning; make the result right, or use node/cli/base/loss.h"
    exit 1
fi
