#!/usr/bin/env bash
# The manual is well-formed and complete: it has every configuration key and health check of the
# tables in the source. help.sh checks the commands.
set -eu
cd "$(dirname "$0")/../.."
bad=0

if command -v mandoc >/dev/null; then
    # The result must not depend on which manual pages are installed on this machine.
    if mandoc -T lint -W style deploy/man/*.[0-9] | grep -v 'referenced manual not found'; then
        bad=1
    fi
else
    echo "mandoc is missing: the pages' form is not checked"
fi

# needs PAGE WORD: the page has the word as the argument of a macro
needs() {
    words=$((words + 1))
    grep -qE "^\.(It .*|Ic |Dv )*(.*[ ,|])?${2//./\\.}( |$)" "deploy/man/$1" || {
        echo "deploy/man/$1: $2 is not described"
        bad=1
    }
}

# table FILE: it has given words since the last one
words=0
table() {
    [ $words != 0 ] || { echo "$1: no table is found in it" && bad=1; }
    words=0
}

while read -r key; do
    needs skein-agent.conf.5 "${key#.}"
done < <(sed -nE 's/^    (STRINGS?|STRINGS_IN|INT|NUMBER)\("([a-z]*)", "([a-z_]+)".*/\2.\3/p' agent/io/config/config.c)
table agent/io/config/config.c
while read -r check; do
    needs skein-agent.8 "SKEIN_$check"
done < <(sed -nE 's/^    X\(([A-Z_]+), "(error|warning|info)",.*/\1/p' agent/core/base/health.h)
table agent/core/base/health.h
while read -r path; do
    words=$((words + 1))
    grep -qE "^\.It Li (.* )?$path([ ?]|\$)" deploy/man/skein-agent.8 || {
        echo "deploy/man/skein-agent.8: $path is not described"
        bad=1
    }
done < <(sed -nE 's/^    (\{"GET"|\{"POST"|X\([A-Z_]+, "[a-z-]+"), "(\/[^"]*)",.*/\2/p' \
    agent/core/api/api.c agent/core/orders/command_types.h | sed 's/\*/[A-Z]+/g' | sort -u)
table agent/core/api/api.c
while read -r word; do
    needs skein-sim.1 "$word"
done < <(sed -nE 's/^    "  ([a-z-]+) .*/\1/p' agent/sim/ctl.c)
table agent/sim/ctl.c
while read -r option; do
    needs skein-sim.1 "Fl $option"
done < <(sed -nE 's/^.*\{"([a-z-]+)", (no_argument,|\.(number|text|flag) =) .*/\1/p' agent/sim/main.c)
table agent/sim/main.c

[ $bad = 0 ] && echo "manual: well-formed, nothing is missing"
exit $bad
