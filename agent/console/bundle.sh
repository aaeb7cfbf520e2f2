#!/bin/sh
# Prints the modules in a directory as one script, so that a browser needs one request for them.
# Each module becomes a function that returns its exports, and main.js comes last.
# The modules may use only "import { a, b } from './x.js'" on one line, "export" before a declaration, and no cycles.
set -eu
cd "$1"
order=$(for file in *.js; do sed -nE "s|^import .* from '\./(.*)'$|\1 $file|p" "$file"; done | tsort)
for file in $order; do
    [ "$file" = main.js ] || printf 'const module_%s = (() => {\n' "${file%.js}"
    sed -E "s|^import (.*) from '\./(.*)\.js'$|const \1 = module_\2|; s|^export ||" "$file"
    exports=$(sed -nE 's/^export (async )?(function|const|class) ([A-Za-z0-9_]+).*/\3,/p' "$file" | tr -d '\n')
    [ "$file" = main.js ] || printf 'return {%s}\n})();\n' "$exports"
done
