# shellcheck shell=bash disable=SC2046 # `as` prints several words on purpose
# kubevirt.sh - what tests on deploy/kubevirt-lab share. Source lib.sh and sim.sh first: people and plans are as there.

kube() { as_user env SKEIN_KUBEVIRT="${SKEIN_SIM:-test}" "$REPO/deploy/kubevirt-lab" "$@"; }
skein() { kube skein "$EYE" "$@"; }
LAB=$SIM_FOLDER/clusters/${SKEIN_SIM:-test}

at_exit kube_end
kube_end() {
    local log
    for log in "$LAB"/hosts/*/agent.log "$LAB/log/world"; do
        ((_failed > 0)) && [ -e "$log" ] || continue
        note "last lines of ${log#"$LAB"/}:"
        tail -n 30 "$log" | sed 's/^/#   /'
    done
    kube down
}

# vm_is VM NODE MOVES [MIGRATIONS]: where it really runs, how often it has moved, and how many migrations were made for it.
vm_is() {
    jq -ce --arg vm "$1" --arg node "$2" --argjson moves "$3" --argjson made "${4:-null}" '.guests[] | select(.name == $vm) |
        ., (.node == $node and .moving_to == null and .moves == $moves and .migrations == ($made // .migrations))' "$LAB/guests.json"
}
vm_moves() { jq -e --arg vm "$1" '.guests[] | select(.name == $vm) | .moving_to != null' "$LAB/guests.json"; }

# vm_seen VM FILTER, host_seen NODE FILTER: what the agents know of it is so.
vm_seen() { skein vm list -o json | jq -ce --arg vm "default/$1" ".vms[] | select(.name == \$vm) | ., ($2)"; }
host_seen() { skein host list -o json | jq -ce --arg host "$1" ".hosts[] | select(.name == \$host) | ., ($2)"; }

# approved CLASS: the plan that waits; its id is in WORK/plan then.
approved() {
    wait_until 30 plan_waits "$1"
    skein plan approve "$(cat "$WORK/plan")" --yes $(as approver)
}

# asked VM NODE: an approved plan for this one move.
asked() {
    wait_until 20 skein migrate "default/$1" "$2" $(as operator)
    approved user
}

ends() { # STATE
    wait_until 60 plan_ended "$(cat "$WORK/plan")"
    plan_is "$(cat "$WORK/plan")" "$1"
}
cancelled() { skein plan cancel "$(cat "$WORK/plan")" --yes $(as operator) && ends CANCELLED; }
plan_says() { prints "$1" skein plan show "$(cat "$WORK/plan")" -o json; }

# found TEXT [VM NODE]: the doctor says so of EYE, or of that move.
found() {
    skein doctor "${@:2}" >"$WORK/doctor" 2>&1 || :
    grep -F -- "$1" "$WORK/doctor" || { cat "$WORK/doctor" && return 1; }
}
refused() { found "$3" "default/$1" "$2"; } # VM NODE TEXT
