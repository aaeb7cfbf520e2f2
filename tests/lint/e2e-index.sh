#!/usr/bin/env bash
# tests/e2e/README.md lists every end-to-end script with the first paragraph of its header comment.
# usage: e2e-index.sh [--write]
set -euo pipefail
export LC_ALL=C
cd "$(dirname "$0")/../e2e"

# shellcheck disable=SC2035 # no subject starts with a dash
index() {
    printf '# End-to-end tests\n\n'
    printf '`tests/lint/e2e-index.sh --write` generates this page from the header comments of the scripts.\n'
    printf 'To run one script, use `tests/run -R e2e.NAME`.\n'
    awk 'function row() { if (path != "") printf "| [`%s`](%s) |%s |\n", name, path, text }
        FNR == 1 {
            row()
            path = FILENAME; text = ""; reading = 1
            split(path, part, "/"); name = part[2]; sub(/\.sh$/, "", name)
            if (part[1] != subject) printf "\n## %s\n\n| Script | Description |\n|---|---|\n", subject = part[1]
            next
        }
        !/^# / || /^# (shellcheck|usage:)/ { reading = 0 }
        reading { gsub(/\|/, "\\|"); text = text substr($0, 2) }
        END { row() }' */[0-9]*.sh
}

if [ "${1-}" = --write ]; then
    index >README.md
elif ! diff <(index) README.md; then
    echo "tests/e2e/README.md is outdated. Run: tests/lint/e2e-index.sh --write"
    exit 1
fi
