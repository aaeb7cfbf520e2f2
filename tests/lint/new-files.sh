#!/usr/bin/env bash
# Every file that was added after version 0.4.0 has a linter. This script checks the files that no other lint covers,
# and rejects an unknown kind of file. Older files are exempt.
set -euo pipefail
cd "$(dirname "$0")/../.."
. tests/lib/needs.sh
. tests/e2e/lib/released.sh
git cat-file -e "${RELEASES[0.4.0]}^{commit}" 2>/dev/null || unavailable "the git history"

lint_by_first_line() {
    case $(sed -n 1p "$1") in
    '#!'*sh | '#!'*'sh '*) shellcheck -x -S warning -e SC1091,SC2154,SC2034 "$1" ;;
    *) echo "$1 has no linter. Give it a known extension, or add a linter to $0." && return 1 ;;
    esac
}

lint() {
    case $1 in
    # Inputs of tests, which may be malformed on purpose, and data.
    tests/fuzz/corpus/* | tests/lua/hostile/* | tests/lua/released/* | *.txt | *.csv | *.xz | *.pem | *.png | *.gitignore) ;;
    # style.sh, tidy.sh, python.sh, docs.sh, page.sh, man.sh, mutants.sh and workflows.sh check these.
    *.[ch] | *.sh | policies/*.lua | *.py | *.md | agent/console/page/*.js | tests/page/*.mjs | deploy/man/*.[0-9]) ;;
    tests/sim/mutants/*.patch | .github/workflows/*) ;;
    # The build parses these, and lintian checks the packages.
    *.proto | *.cmake | deploy/debian/*.install | deploy/debian/*.links | deploy/debian/*.docs | deploy/debian/*.doc-base) ;;
    deploy/debian/*.lintian-overrides) ;;
    *.lua) luacheck -q --no-color --std lua54 --no-global --no-unused-args --no-max-line-length -- "$1" ;;
    *.js | *.mjs) tests/page/install && tests/page/node_modules/.bin/eslint -c tests/page/eslint.config.js "$1" ;;
    *.fish) fish --no-execute "$1" ;;
    deploy/completion/_skein) zsh -n "$1" ;;
    *.json) jq empty "$1" ;;
    *.yml | *.yaml) /usr/bin/python3 -c 'import sys, yaml; list(yaml.compose_all(sys.stdin))' <"$1" ;;
    *.xml | *.svg) /usr/bin/python3 -c 'import sys, xml.dom.minidom as dom; dom.parse(sys.argv[1])' "$1" ;;
    deploy/systemd/*)
        /usr/bin/python3 -c 'import sys, configparser; configparser.RawConfigParser(strict=False).read_file(sys.stdin)' <"$1"
        ;;
    *) lint_by_first_line "$1" ;;
    esac
}

! lint LICENSE >/dev/null || { echo "new-files: a file of an unknown kind is accepted" && exit 1; }
files=$(tests/lint/added-since "${RELEASES[0.4.0]}")
bad=0
while read -r file; do
    [ ! -f "$file" ] || lint "$file" </dev/null || { echo "new-files: $file fails its lint" && bad=1; }
done <<<"$files"
exit $bad
