#!/usr/bin/env bash
# The console's page: types and style, by the compiler and the linter that tests/page names.
# The page derives a VM's privileged elements from the signed XML itself, so its list must match the agent's.
set -eu
cd "$(dirname "$0")/../page"

checker=../../agent/io/definition/xml_privileges.c
section() { sed -n "/$1/,/$2/p" "$checker"; } # FIRST LAST: the patterns of the section's first and last line
quoted() { grep -oE '"[^"]+"' | tr -d '"'; }

# Both functions print CSS selectors. An element with a condition in the code, such as <seclabel>, is compared by its name.
privileged_in_agent() {
    section 'privileged_elements\[\] =' '^};' | sed -nE 's/^ *\{"([^"]+)",.* NULL\},$/\1/p; s/^ *\{".* "([^"]+)"\},$/[type=\1]/p'
    section '^static bool is_path_attribute(' '};' | quoted | sed 's/.*/[&]/'
    section '^static int check_paths(' '};' | quoted
    section '^static int check_element(' '^}' | grep -oE 'xml_is\(element, "[^"]+"' | quoted
}
privileged_in_page() {
    sed -n '/const kinds = `/,/`$/p' ../../agent/console/page/plan.js | tr -d '\n' | cut -d'`' -f2 | tr , '\n' |
        sed -E 's/^ +//; s/.* > //; s/^source\[.*/source/'
}
[ "$(privileged_in_agent | wc -l)" -ge 30 ] || { echo "page: cannot read the lists in xml_privileges.c" && exit 1; }
diff <(privileged_in_agent | sort -u) <(privileged_in_page | sort -u) ||
    { echo "page: xml_privileges.c (<) and hostAccess() in plan.js (>) list different privileged elements" && exit 1; }

../lint/touched . ../../agent/console || exit 77
command -v npm >/dev/null || { echo "not possible here: there is no npm" && exit 1; }
./install
node_modules/.bin/tsc -p .
cd ../..
tests/page/node_modules/.bin/eslint -c tests/page/eslint.config.js agent/console/page tests/page/*.mjs tests/page/lighthouse/*.mjs tests/page/*.js
