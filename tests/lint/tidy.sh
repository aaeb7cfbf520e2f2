#!/usr/bin/env bash
# clang-tidy on all C files that were added since the first release, tests too; older ones are left as they are.
# If SKEIN_TIDY_SINCE names a commit, only the files that have changed since then are checked.
# usage: tidy.sh BUILD-FOLDER. Status 77: a shallow clone, which cannot tell what is new.
set -euo pipefail
cd "$(dirname "$0")/../.."
RELEASED=7271ced4fb7653080e2bd32f3316526f60fc995b

command -v clang-tidy >/dev/null || { echo "tidy: clang-tidy is missing" && exit 1; }
git cat-file -e "$RELEASED^{commit}" 2>/dev/null || { echo "tidy: the first release is not in this clone" && exit 77; }
mapfile -t files < <(tests/lint/added-since $RELEASED |
    comm -12 - <(jq -r --arg top "$PWD/" '.[].file | ltrimstr($top)' "$1/compile_commands.json" | sort -u))
[ ${#files[@]} -gt 0 ] || { echo "tidy: no new file is found" && exit 1; }
if [ -n "${SKEIN_TIDY_SINCE-}" ]; then
    mapfile -t files < <(git diff --name-only "$SKEIN_TIDY_SINCE" | grep -xFf <(printf '%s\n' "${files[@]}"))
    [ ${#files[@]} -gt 0 ] || { echo "no C file has changed; --full checks all of them" && exit 77; }
fi
clang-tidy -p "$1" --quiet --extra-arg=-w "${files[@]}" 2> >(grep -v 'warnings\? generated' >&2)
echo "tidy: ${#files[@]} files"
