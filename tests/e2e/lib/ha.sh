# shellcheck shell=bash
# ha.sh - helpers for tests of high availability on real hosts. Source lib.sh, lab.sh and mesh.sh first.

# The host whose agent is asked. A test changes it before that host fails.
ASK=hv1

# admin COMMAND...: runs a skein command that the admin signs.
admin() { lab exec "$ASK" env SKEIN_KEY="$PEOPLE/admin.key" skein "$@"; }

# witnessed NAME HOST [OPTIONS...]: adds a guest that records its boots. No lock guards its disk, unless OPTIONS change the disk.
witnessed() { lab guest add "$1" --host "$2" --memory 32 --witness --disk network "${@:3}"; }

# vm_has NAME FILTER: the VM's entry in skein ha status satisfies the jq filter.
vm_has() { skein_on "$ASK" ha status -o json | jq -e --arg name "$1" ".vms[] | select(.name == \$name) | debug | $2"; }

are_protected() {
    local name
    for name in "$@"; do
        vm_has "$name" '.protected and .availability == "running" and (.holders | length) == 1' || return 1
    done
}

host_of() { lab guest list | awk -v name="$1" '$1 == name && $3 == "running" { print $2 }'; }

is_lost() { skein_on "$ASK" ha status -o json | jq -e --arg host "$1" '.hosts[] | select(.host == $host) | .loss'; }

# fail_host HOST: cuts its power without closing its connections, and waits until the voters have recorded the loss.
fail_host() {
    lab kill "$1" power --silent
    wait_until 10 is_lost "$1"
}

# newest_recovery: the report of the newest recovery plan, as JSON.
newest_recovery() {
    local plan
    plan=$(skein_on "$ASK" plan list -o json | jq -er '[.plans[] | select(.class == "recovery")] | max_by(.made_at).id')
    skein_on "$ASK" report "$plan" -o json
}

# recovery_has FILTER
recovery_has() { newest_recovery | jq -e "debug | $1"; }

# refused HOST TEXT VIRSH_ARGUMENTS...: the start gate refuses with this reason.
refused() {
    fails virsh_on "$1" "${@:3}" 2>"$WORK/refusal"
    cat "$WORK/refusal"
    grep -q "start gate refuses.*$2" "$WORK/refusal"
}
