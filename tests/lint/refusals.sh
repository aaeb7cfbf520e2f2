#!/usr/bin/env bash
# docs/reference/reason-codes.md has the table of codes as proto/refusals.h has it (--write makes it so); each code is given by those whom its
# row names, and a test provokes it.
set -eu
export LC_ALL=C
cd "$(dirname "$0")/../.."
bad=0
say() { echo "refusals: $*" && bad=1; }

# One line a code: NAME@ABOUT@LASTS@BY@TEXT@REMEDY
codes=$(printf '%s\n' '#include "proto/refusals.h"' '#define ROW(name, of, lasts, by, text, remedy) %% name@of@lasts@by@text@remedy' 'REFUSALS(ROW)' |
    cpp -P -I. - | tr '\n' ' ' | sed 's/%%/\n/g' |
    sed -nE 's/ *@ */@/g; s/" +"//g; s/@"/@/g; s/"(@| *$)/\1/g; s/\\"/"/g; s/^ *([A-Z_]+@OF_)/\1/p' | grep -v '^OK@')
former=$(sed -n '/define REFUSALS_FORMER/,/^$/s/^ *X(\([A-Z_]*\), \([A-Z_]*\)).*/\1 \2/p' proto/refusals.h)

rows() { # OF_...: as Markdown
    awk -F@ -v of="$1" '
        BEGIN {
            print "| Code | Meaning | Remedy | Duration | Reported by |\n|---|---|---|---|---|"
            lasts["FINAL"] = "permanent"; lasts["PASSES"] = "temporary"; lasts["ADVICE"] = "advice"
            n = split("planner doctor pre-check destination checker", who, " ")
            split("BY_PLANNER BY_DOCTOR BY_PRECHECK BY_DESTINATION BY_CHECKER", by, " ")
        }
        $2 == of {
            sub(/ +$/, "", $6)
            found = ""
            for (i = 1; i <= n; i++)
                if (index($4, by[i]) || (who[i] == "doctor" && index($4, "PASSED_ON")))
                    found = found (found == "" ? "" : ", ") who[i]
            printf "| `%s` | %s | %s | %s | %s |\n", $1, $5, $6 == "" ? "-" : $6, lasts[$3], found
        }' <<<"$codes"
}

former_rows() {
    printf '| Former name | Current name |\n|---|---|\n'
    while read -r old new; do printf '| %s | %s |\n' "\`$old\`" "\`$new\`"; done <<<"$former"
}

written() { # the document with its tables made anew: each stands between its mark and an empty line
    local line skip=
    while IFS= read -r line; do
        [ -n "$line" ] || skip=
        [ -n "$skip" ] || printf '%s\n' "$line"
        case $line in
        '<!-- table '*) skip=1 && rows "$(cut -d' ' -f3 <<<"$line")" ;;
        '<!-- former -->') skip=1 && former_rows ;;
        esac
    done <docs/reference/reason-codes.md
}

[ "$(wc -l <<<"$codes")" -gt 100 ] || say "hardly any code is found in proto/refusals.h"
if [ "${1:-}" = --write ]; then
    new=$(written)
    printf '%s\n' "$new" >docs/reference/reason-codes.md
else
    diff <(written) docs/reference/reason-codes.md || say "docs/reference/reason-codes.md is not as proto/refusals.h has it: tests/lint/refusals.sh --write"
fi

# Of hosts: what finding_add and finding_advise get, how an error of the pre-check begins, and blockers.
of_hosts() {
    cat agent/hostd/*.c agent/io/*/*.c agent/io/{libvirt,host}/*/*.c | tr -d '\n' | grep -oE '(finding_(add|advise)|xml_add_blocker)\( *(&?[a-z]+(->(vm|f))?), *[^,]+,' | sed 's/^[^,]*,//' | grep -oE '"[A-Z_]+"' | tr -d '"'
    grep -ohE '"[A-Z]+(_[A-Z]+)*: |err_wrap\(err, "[A-Z_]+"' agent/io/libvirt/{,*/}*.c | grep -oE '"[A-Z_]+' | tr -d '"'
    in_code agent/core/storage/disk_check*.c
}

of_needs() { sed -nE 's/^    X\("[^"]*", ([A-Z_]+),.*/\1/p' planner/core/constraints/needs.h; }

in_code() { grep -rhoE '\bFIT_[A-Z_]+|"(NO_HOST|NOT_ASKED|POLICY_ERROR)"' --include='*.[ch]' "$@" | sed 's/^FIT_//; s/"//g' | grep -v '_$'; }

of_planner() { # a rule's type has its refusal by its name
    in_code planner/core planner/worker
    of_needs
    sed -nE 's/^    X\(([A-Z_]+), ".*/RULE_\1/p' planner/core/model/rule_types.h
}

# What tests name: quoted in C and Lua; in scripts, what they look for.
provoked() { grep -hE "\"[A-Z_]+|FIT_|(found|finds|for code in|contains\() " "$@" | sed 's/FIT_//g' | grep -oE '\b[A-Z]+(_[A-Z]+)*\b' | sort -u; }

check() { # WHAT BY TEST...: the codes that BY names (a pattern); those given are read
    local what=$1 by=$2 declared given code
    shift 2
    declared=$(awk -F@ -v by="$by" '$4 ~ by { print $1 }' <<<"$codes" | sort -u)
    given=$(sort -u | grep -vxE 'OK|TEXT_MAX|COUNT|H')
    for code in $(comm -13 <(echo "$declared") <(echo "$given")); do say "the $what gives $code: no row of proto/refusals.h says so"; done
    for code in $(comm -23 <(echo "$declared") <(echo "$given")); do
        # agents ask the planner's fit.h, and the planner reads their blockers
        [ "$what" != checker ] && grep -qE "^$code@.*(BY_PLANNER.*BY_DOCTOR|BY_ALL)" <<<"$codes" || say "the $what never gives $code"
    done
    for code in $(comm -12 <(echo "$declared") <(echo "$given") | comm -23 - <(provoked "$@")); do say "no test provokes $code, of the $what"; done
}

tests_of_hosts=(tests/unit/agent/core/storage/disk_check.c tests/unit/agent/io/{http/doctor,hypervisor/hypervisor,libvirt/*}.c tests/e2e/*/{62-doctor,65-san,40-definitions,71-vm-state,78-ceph}.sh)
check planner BY_PLANNER tests/unit/planner/*.c tests/unit/planner/*/*.c tests/lua/*.sh policies/*_test.lua < <(of_planner)
check checker BY_CHECKER tests/unit/planner/check/*.c < <(in_code planner/check)
check host 'BY_(DOCTOR|PRECHECK|DESTINATION)' "${tests_of_hosts[@]}" < <(of_hosts)
[ $bad = 0 ] && echo "refusals: all are explained and provoked"
exit $bad
