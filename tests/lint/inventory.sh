#!/usr/bin/env bash
# Checks that the tables in docs/reference/vm-inventory.md match planner/core/model/inventory.h and
# agent/io/config/qemu_settings.h. --write regenerates them.
set -eu
export LC_ALL=C
cd "$(dirname "$0")/../.."
page=docs/reference/vm-inventory.md

rows() { # HEADER TABLE COLUMN...: one line per row, with its columns separated by "@"
    printf '%s\n' "#include \"$1\"" '#undef true' '#undef false' \
        "#define ROW(id, $(IFS=, && echo "${*:3}")) %% $(IFS=@ && echo "${*:3}")" "$2(ROW)" |
        cpp -P -I. - | tr '\n' ' ' | sed 's/%%/\n/g' | sed -nE '2,$ { s/ *@ */@/g; s/" +"//g; s/"//g; s/^ +| +$//g; p }'
}
items=$(rows planner/core/model/inventory.h INVENTORY name text a b c d code acceptable from to)
settings_table() {
    rows agent/io/config/qemu_settings.h GUARANTEES word item condition | awk -F@ '
        BEGIN {
            rule["CONSOLE"] = rule["CONFINEMENT"] = "not weaker"; rule["HOST_SETTINGS"] = "equal"; rule["FILE_ATTRIBUTES"] = "warning"
            print "| Name in messages | Item | Rule | A host has it if |\n|---|---|---|---|"
        }
        { item = tolower($2); gsub(/_/, "-", item); printf "| `%s` | `%s` | %s | %s |\n", $1, item, rule[$2], $3 }'
}
table() { # modes, hosts or settings
    [ "$1" != settings ] || { settings_table && return; }
    awk -F@ -v table="$1" '
        BEGIN {
            word["LIBVIRT"] = "transferred (libvirt)"; word["SKEIN"] = "transferred (Skein)"
            word["VERIFIED"] = "verified"; word["REFUSED"] = "refused"; word["NONE"] = "-"
            if (table == "modes")
                print "| Item | Description | Live | Live with disk copy | Offline | Pool move |\n|---|---|---|---|---|---|"
            else
                print "| Item | Source host | Destination host | Reason code | Loss can be accepted |\n|---|---|---|---|---|"
        }
        table == "modes" { printf "| `%s` | %s | %s | %s | %s | %s |\n", $1, $2, word[$3], word[$4], word[$5], word[$6] }
        table == "hosts" { printf "| `%s` | %s | %s | %s | %s |\n", $1, $9, $10, $7 == "OK" ? "-" : "`" $7 "`", $8 == "true" ? "yes" : "no" }
    ' <<<"$items"
}

generated() { # each table is between its marker and the next empty line
    local line skip=
    while IFS= read -r line; do
        [ -n "$line" ] || skip=
        [ -n "$skip" ] || printf '%s\n' "$line"
        [[ $line != '<!-- table '* ]] || { skip=1 && table "$(cut -d' ' -f3 <<<"$line")"; }
    done <"$page"
}

[ "$(wc -l <<<"$items")" -ge 15 ] || { echo "inventory: cannot read the table in planner/core/model/inventory.h" && exit 1; }
new=$(generated)
if [ "${1:-}" = --write ]; then
    printf '%s\n' "$new" >"$page"
elif ! diff <(printf '%s\n' "$new") "$page"; then
    echo "inventory: $page is out of date; run tests/lint/inventory.sh --write"
    exit 1
fi
