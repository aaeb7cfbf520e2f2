#!/usr/bin/env bash
# Every field of a snapshot and every member of a gate rule that the code reads is explained in docs/reference/file-formats.md.
set -eu
cd "$(dirname "$0")/../.."
bad=0
keys=$({
    sed -nE 's/^    \{"([a-z0-9_]+)", FIELD_.*/\1/p' planner/core/model/*.c
    sed -n '/known\[\] = {/,/};/p' proto/gates.c | grep -oE '"[a-z_]+"' | tr -d '"'
} | sort -u)
[ "$(wc -l <<<"$keys")" -gt 90 ] || { echo "files.sh: hardly any field is found" && bad=1; }
for key in $keys; do
    grep -qE "\`$key\`|\"$key\"" docs/reference/file-formats.md || { echo "docs/reference/file-formats.md: \`$key\` is not explained" && bad=1; }
done
exit $bad
