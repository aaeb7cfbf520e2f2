#!/usr/bin/env bash
# The drills of docs/how-to/failure-drills.md go as that page says: one of them, by the commit; all at night. SKEIN_DRILLS names others.
set -eu
. "$(dirname "$0")/../lib/lib.sh"

export SKEIN_LAB=${SKEIN_LAB:-e2e-$$}
at_exit lab down
drills=(timeout host-dies certificate)
if [ -n "${SKEIN_DRILLS-}" ]; then
    read -ra drills <<<"$SKEIN_DRILLS"
elif [ "${SKEIN_TEST_FORM-}" != nightly ]; then
    commit=$(git -C "$REPO" rev-parse HEAD 2>/dev/null) || commit=0
    drills=("${drills[16#${commit:0:4} % ${#drills[@]}]}")
fi

# Six questions, and words below each.
answered() { awk '/^### / { asked++; open = 1; next } open && NF { answers++; open = 0 } END { exit !(asked == 6 && answers == 6) }' "$1"; }

check "a drill that there is not is wrong usage" exits 2 lab drill flood
for drill in "${drills[@]}"; do
    check "$drill: the page names it" grep -F "deploy/lab drill $drill" "$REPO/docs/how-to/failure-drills.md"
    check "$drill: it goes as it should" lab drill "$drill" --to "$WORK/$drill"
    check "$drill: the form is filled in" answered "$WORK/$drill/post-mortem.md"
    check "$drill: its lab is gone" prints "is not up" lab status
done
