#!/usr/bin/env bash
# Documentation: every link and anchor in a Markdown file resolves, every command block in a tutorial or how-to guide
# is marked as tested or not tested, and the site builds without a warning.
set -euo pipefail
cd "$(dirname "$0")/../.."
export PYTHONDONTWRITEBYTECODE=1
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
check=(/usr/bin/python3 "$PWD/docs/site/check.py")

# The checker must report each kind of fault: this page has six.
mkdir -p "$scratch/docs/how-to"
# shellcheck disable=SC2016 # Markdown
printf '%s\n' '# A `title`' '[a](none.md) [b](#none) [c](#a-title)' '```sh' '[d](none.md)' '```' '```' '```' \
    '<!-- tested: tests/none.sh -->' '```sh' '```' '<!-- not tested: a reason -->' '```sh' '```' '' '    ls' >"$scratch/docs/how-to/bad.md"
found=$(cd "$scratch" && { "${check[@]}" docs/how-to/bad.md || :; } | cut -d: -f2 | xargs)
[ "$found" = "2 2 3 6 9 15" ] || { echo "docs: check.py reports the wrong lines of a faulty page: $found" && exit 1; }

mapfile -t pages < <(git ls-files --cached --others --exclude-standard '*.md' | while read -r page; do [ ! -f "$page" ] || echo "$page"; done)
"${check[@]}" "${pages[@]}"
/usr/bin/python3 -m mkdocs build --strict -f docs/site/mkdocs.yml -d "$scratch/site" >"$scratch/log" 2>&1 || { cat "$scratch/log" && exit 1; }
echo "docs: ${#pages[@]} pages checked, and the site builds"
