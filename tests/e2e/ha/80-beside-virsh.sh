#!/usr/bin/env bash
# A user acts with virsh beside Skein, with high availability on, and runs the remedies that Skein prints.
# Each random sequence ends with the failure of the VM's host. No VM runs twice, no last definition and no snapshot is lost,
# and a VM that is shown as protected restarts.
#
# usage: 80-beside-virsh.sh [SEED...]
# Each seed is one sequence. The default is two seeds, and 100 in the nightly form.
#
# needs: lab virt-clone
# duration: 70
# timeout: 21600
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"
. "$(dirname "$0")/../lib/ha.sh"

HOSTS=(hv1 hv2 hv3)
ACTIONS=(migrate_plain migrate_persistent migrate_fully start_elsewhere undefine rename clone attach_disk attach_medium
    save snapshot drain run_remedies fail_its_host)
STEPS=6

seeds=("$@")
if (($# == 0)); then
    seeds=(12996 8046) # together, these two cover most actions
    [ "${SKEIN_TEST_FORM-}" != nightly ] || mapfile -t seeds < <(seq 100)
fi

# ---- the VM of the current sequence: $uuid runs on $here, and $there is a random other host ----

# draw N: sets $drawn to a number below N. Unlike $RANDOM, the series is the same in every version of Bash.
draw() {
    dice=$(((dice * 1103515245 + 12345) % 2147483648))
    drawn=$((dice / 65536 % $1))
}

# hosts_listing OPTION...: the hosts on which `virsh list` shows the VM.
hosts_listing() {
    local host
    for host in "${HOSTS[@]}"; do
        if virsh_on "$host" list --uuid "$@" 2>/dev/null | has "$uuid"; then echo "$host"; fi
    done
}

is_persistent() { virsh_on "$here" list --uuid --persistent | has "$uuid"; }
runs_once() { [ "$(hosts_listing | wc -l)" = 1 ] && [ -n "$(hosts_listing --state-running)" ]; }
is_defined() { [ -n "$(hosts_listing --all --persistent)" ]; }
record_has() { admin ha status -o json | jq -e --arg uuid "$uuid" ".vms[] | select(.uuid == \$uuid) | debug | $1"; }

# The inventory has caught up with the VM's host, name and persistence.
is_recorded() {
    local name transient=true
    name=$(virsh_on "$here" domname "$uuid")
    if is_persistent; then transient=false; fi
    record_has ".holders == [\"$here\"] and .availability == \"running\" and .name == \"$name\" and
        (.obstacle.code == \"TRANSIENT\") == $transient and (.protected or (.obstacle.code | IN(\"TRANSIENT\", \"DISKS_DIFFER\")))"
}

# attempt COMMAND...: libvirt may refuse the command, as with the migration of a VM that has snapshots. The start gate must not.
attempt() {
    "$@" 2>"$WORK/attempt" || cat "$WORK/attempt"
    lacks "start gate" <"$WORK/attempt"
}

# ---- actions ----

migrate_plain() { attempt virsh_on "$here" migrate --live "$@" "$uuid" "qemu+tls://$there/system"; }
migrate_persistent() { migrate_plain --persistent; }
migrate_fully() { migrate_plain --persistent --undefinesource; }

# QEMU's image lock would stop a second copy too, so the refusal must come from the gate.
start_elsewhere() {
    if virsh_on "$there" domstate "$uuid"; then
        refused "$there" "may be running on $here" start "$uuid"
    else
        virsh_on "$here" dumpxml --inactive "$uuid" >"$WORK/copy.xml"
        refused "$there" "may be running on $here" create "$WORK/copy.xml"
    fi
}

# The user never removes the last definition, so any loss is Skein's fault.
undefine() {
    local defining
    mapfile -t defining < <(hosts_listing --all --persistent)
    ((${#defining[@]} > 1)) || return 0
    draw ${#defining[@]}
    attempt virsh_on "${defining[drawn]}" undefine "$uuid"
}

# while_shut_off COMMAND...
while_shut_off() {
    is_persistent || return 0
    virsh_on "$here" destroy "$uuid"
    attempt "$@"
    virsh_on "$here" start "$uuid"
}

rename() { while_shut_off virsh_on "$here" domrename "$uuid" "$label"; }

clone() {
    while_shut_off lab exec "$here" virt-clone -q --connect qemu:///system --original "$(virsh_on "$here" domname "$uuid")" \
        --name "$label" --auto-clone
}

# attach FILE OPTION...
attach() {
    local letters=bcdefghijk
    lab exec "$here" qemu-img create -q -f qcow2 "$1" 1M
    attempt virsh_on "$here" attach-disk "$uuid" "$1" "vd${letters:step:1}" --subdriver qcow2 "${@:2}"
}

attach_disk() {
    local scopes=(--live --config --persistent)
    draw 3
    attach "/srv/shared/$label.qcow2" --cache none "${scopes[drawn]}"
}

# Only the running VM has this local file, as with `virt-install --cloud-init`.
attach_medium() { attach "/var/lib/libvirt/images/$label.qcow2" --mode readonly --live; }

save() {
    is_persistent || return 0
    virsh_on "$here" managedsave "$uuid"
    virsh_on "$here" start "$uuid"
}

# libvirt itself discards the snapshots of a transient VM when the VM stops.
snapshot() {
    is_persistent || return 0
    virsh_on "$here" snapshot-create-as "$uuid" "$label"
    snapshots+=("$label")
}

drain_has_ended() {
    local plan
    for plan in $(plans_in PENDING_APPROVAL "$ASK"); do
        skein_on "$ASK" plan approve --key "$PEOPLE/approver.key" --yes --wait=60 "$plan"
    done
    admin drain --list -o json | jq -e ".[] | select(.host == \"$here\") | debug | (.vms | length) <= (.blocked | length)"
}

drain() {
    admin drain --yes "$here"
    wait_until 30 drain_has_ended
    admin restore --yes --no-return "$here"
}

# Runs the remedy that skein status prints, and succeeds once the VM is defined only where it runs.
run_next_remedy() {
    local remedy pattern='on (hv[0-9]), run: (.*)'
    [ "$(hosts_listing --all --persistent)" != "$here" ] || return 0
    remedy=$(admin status -o json | jq -er 'first(.health[] | select(.code | startswith("SKEIN_DEFINED_"))).remedy')
    echo "$remedy"
    [[ $remedy != *"save what you need"* ]] || return 0
    admin status | has 'to fix it: .*run: '
    [[ $remedy =~ $pattern ]]
    lab exec "${BASH_REMATCH[1]}" sh -c "${BASH_REMATCH[2]}"
    return 1
}

run_remedies() { wait_until 20 run_next_remedy; }

all_hosts_are_up() { admin host list -o json | jq -e '[.hosts[] | select(.state == "up" and .hypervisor_ok)] | length == 3'; }
has_forgotten() { virsh_on "$1" list --all --uuid | lacks "$uuid"; }

fail_its_host() {
    local restarts=true
    ASK=$there
    # Only a local file in the definition puts a protected VM at risk.
    if virsh_on "$here" dumpxml --inactive "$uuid" | has /var/lib/libvirt/images; then restarts=false; fi
    wait_until 10 record_has "(.protected | not) or .restartable == $restarts"
    fail_host "$here"
    record_has .protected || restarts=false
    wait_until 10 admin ha confirm --yes "$here"
    if $restarts; then wait_until 20 runs_once; fi
    lab start "$here" power
    wait_until 20 all_hosts_are_up
    if $restarts; then
        wait_until 10 has_forgotten "$here"
    elif record_has .protected; then
        wait_until 20 runs_once
    else
        # Skein starts the VM itself if the failed host has its definition.
        virsh_on "$(hosts_listing --all --persistent | sed -n 1p)" start "$uuid" || wait_until 20 runs_once
    fi
}

# ---- sequences ----

# Restores the metadata that returning hosts have kept, as `skein leftovers` advises.
has_snapshot() {
    local host path
    for host in "${HOSTS[@]}"; do
        if virsh_on "$host" snapshot-info "$uuid" "$1"; then return 0; fi
    done
    admin leftovers -o json | jq -r ".leftovers[] | select(.uuid == \"$uuid\") | .host + \" \" + .path" >"$WORK/kept"
    while read -r host path; do
        lab exec "$host" cat "$path" </dev/null | lab exec "$here" sh
    done <"$WORK/kept"
    virsh_on "$here" snapshot-info "$uuid" "$1"
}

create_vm() {
    lab exec "$here" qemu-img create -q -f qcow2 "/srv/shared/$1.qcow2" 1M
    lab guest add "$1" --host "$here" --memory 32 --disk none
    virsh_on "$here" attach-disk "$1" "/srv/shared/$1.qcow2" vda --subdriver qcow2 --cache none --persistent
    uuid=$(virsh_on "$here" domuuid "$1")
}

perform() {
    wait_until 10 is_recorded
    draw 2
    there=${HOSTS[(${here#hv} + drawn) % 3]}
    label=vm$seed-$step
    echo "== step $step on $here, other host $there: $1"
    "$1"
    wait_until 3 runs_once
    is_defined
    here=$(hosts_listing)
}

run_sequence() {
    local dice=$((seed * 7919)) drawn step uuid here there label snapshots=() actions=() name
    for ((step = 0; step < STEPS; step++)); do
        draw ${#ACTIONS[@]}
        actions+=("${ACTIONS[drawn]}")
    done
    actions+=(fail_its_host)
    here=${HOSTS[seed % 3]}
    create_vm "vm$seed"
    for step in "${!actions[@]}"; do
        perform "${actions[step]}"
    done
    for name in "${snapshots[@]}"; do
        wait_until 10 has_snapshot "$name"
    done
}

remove_all_vms() {
    local host
    for host in "${HOSTS[@]}"; do
        # shellcheck disable=SC2016 # the host's shell
        lab exec "$host" sh -c 'for vm in $(virsh list --all --uuid); do
            virsh "destroy $vm; undefine $vm --managed-save --snapshots-metadata"; done' >/dev/null 2>&1 || true
    done
}

AGENT_HOSTD=1 agents_of_own 3
check "high availability is enabled" wait_until 10 admin ha enable --yes
for seed in "${seeds[@]}"; do
    check "sequence $seed" run_sequence
    ((_failed == 0)) || break # a host may still be down or drained
    remove_all_vms
done
