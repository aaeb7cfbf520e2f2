#!/usr/bin/env bash
# The console's page: types and style, by the compiler and the linter that tests/page names.
set -eu
cd "$(dirname "$0")/../page"
../lint/touched . ../../agent/console || exit 77
command -v npm >/dev/null || { echo "not possible here: there is no npm" && exit 1; }
./install
node_modules/.bin/tsc -p .
cd ../..
tests/page/node_modules/.bin/eslint -c tests/page/eslint.config.js agent/console/page tests/page/*.mjs tests/page/lighthouse/*.mjs tests/page/*.js
