#!/usr/bin/env bash
# The drills of docs/how-to/failure-drills.md go as that page says. SKEIN_DRILLS selects some of them.
#
# needs: lab
# duration: 240
# timeout: 1200
# covers: deploy/labs/lab.d/drill docs/how-to/failure-drills.md
set -eu
. "$(dirname "$0")/../lib/lib.sh"

export SKEIN_LAB=${SKEIN_LAB:-e2e-$$}
at_exit lab down
drills=(timeout host-dies certificate)
[ -z "${SKEIN_DRILLS-}" ] || read -ra drills <<<"$SKEIN_DRILLS"

# Six questions, and words below each.
answered() { awk '/^### / { asked++; open = 1; next } open && NF { answers++; open = 0 } END { exit !(asked == 6 && answers == 6) }' "$1"; }

check "a drill that there is not is wrong usage" exits 2 lab drill flood
for drill in "${drills[@]}"; do
    check "$drill: the page names it" grep -F "deploy/lab drill $drill" "$REPO/docs/how-to/failure-drills.md"
    check "$drill: it goes as it should" lab drill "$drill" --to "$WORK/$drill"
    check "$drill: the form is filled in" answered "$WORK/$drill/post-mortem.md"
    check "$drill: its lab is gone" prints "is not up" lab status
done
