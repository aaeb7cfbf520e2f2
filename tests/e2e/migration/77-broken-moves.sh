#!/usr/bin/env bash
# A migration of a VM with every item of the inventory is cancelled or broken at each phase, on shared and on local
# storage, live and with saved memory. The VM's files are then unchanged, and it can be stopped and started.
#
# Shared TPM state needs swtpm 0.8. SKEIN_SWTPM names such a program. Without one, a stand-in lets an older swtpm
# begin these migrations, which all end before the state is handed over.
#
# needs: lab swtpm setfacl virtlockd
# duration: 400
# covers: agent/io/libvirt/migration/transfer.c agent/io/libvirt/vm/tpm
# shellcheck disable=SC2046,SC2016 # `as` prints several words on purpose, and the hosts' shells expand their scripts
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/lab.sh
. "$E2E/lib/lab.sh"
# shellcheck source=tests/e2e/lib/mesh.sh
. "$E2E/lib/mesh.sh"
# shellcheck source=tests/e2e/lib/inventory.sh
. "$E2E/lib/inventory.sh"
AGENT_CONFINED=1 agents_of_own 2
TPM_STATE=/var/lib/libvirt/swtpm NVRAM=/var/lib/libvirt/qemu/nvram SECRET=5d0e51a8-7c1f-4b53-8a55-0c9a6f1d2e77
PHASES=(hook qemu_start cancel qemu_crash daemon_crash agent_crash switchover)

swtpm=${SKEIN_SWTPM-}
swtpm socket --print-capabilities | lacks cmdarg-migration >/dev/null || swtpm=$(command -v swtpm)
cat >"$WORK/swtpm" <<'END'
#!/usr/bin/python3
import os, subprocess, sys
args = ["/run/swtpm.real"] + sys.argv[1:]
if "--print-capabilities" in args:
    sys.exit(print(subprocess.check_output(args, text=True).replace('"tpm-2.0"', '"tpm-2.0", "cmdarg-migration"')))
if "--migration" in args:
    del args[args.index("--migration"):args.index("--migration") + 2]
os.execv(args[0], args)
END

lab exec hv2 sh -c 'mkdir -p /etc/libvirt/hooks && cat >/etc/libvirt/hooks/qemu && chmod +x /etc/libvirt/hooks/qemu' <<'END'
#!/bin/sh
[ -e "/run/fail-$2" ] || exit 0
touch /run/failed
exit 1
END
# qemu-img fails if its benchmark of the key derivation is too short to measure.
wait_until 10 lab exec hv1 qemu-img create -q --object secret,id=s,data=key -f qcow2 \
    -o encrypt.format=luks,encrypt.key-secret=s,encrypt.iter-time=1 $SHARED/vault.qcow2 1M
lab exec hv1 truncate -s 128K $SHARED/vars.fd
for host in hv1 hv2; do
    lab exec $host sh -c 'cp /usr/bin/swtpm /run/swtpm.real && install "$0" /run/swtpm && mount --bind /run/swtpm /usr/bin/swtpm' "${swtpm:-$WORK/swtpm}"
    virsh_on $host secret-define /dev/stdin >/dev/null <<<"<secret private='no'><uuid>$SECRET</uuid></secret>"
    virsh_on $host secret-set-value $SECRET "$(printf key | base64)" >/dev/null 2>&1
    virsh_on $host nwfilter-define /dev/stdin >/dev/null <<<"<filter name='open'/>"
    edit_qemu_conf $host 'vnc_password = "lab-only"'
    lock_on $host
done

start_full_vm() { # NAME DIRECTORY
    lab exec hv1 sh -ec 'qemu-img create -q -f qcow2 "$0.base" 16M && qemu-io -c "write -q -P 1 1M 1M" "$0.base"
        qemu-img create -q -f qcow2 -b "$0.base" -F qcow2 "$0.qcow2" && qemu-io -c "write -q -P 2 2M 6M" "$0.qcow2"
        chmod 640 "$0.qcow2" && setfacl -m u:nobody:r "$0.qcow2"
        head -c 1M /dev/urandom >"$0.iso"
        cp "$2" "$1"' "$2/$1" "$SHARED/$1-vault.qcow2" $SHARED/vault.qcow2
    start_vm "$1" "$(disk_xml "$2/$1.qcow2" vda) $(cdrom_xml "$2/$1.iso")
        $(disk_xml "$SHARED/$1-vault.qcow2" vdb "<encryption format='luks'><secret type='passphrase' uuid='$SECRET'/></encryption>")
        <interface type='bridge'><source bridge='lan'/><model type='rtl8139'/><filterref filter='open'/></interface>
        <tpm model='tpm-tis'><backend type='emulator' version='2.0'/></tpm><graphics type='vnc'/>" "$FLASH"
    virsh_on hv1 "autostart $1; destroy $1" >/dev/null # on FUSE, libvirt 9.0 takes only existing TPM state for shared
    [ "$2" = $LOCAL ] || virsh_on hv1 "snapshot-create-as $1 --disk-only --diskspec vdb,snapshot=no" >/dev/null
    virsh_on hv1 start "$1" >/dev/null
    [ "$2" = $SHARED ] || virsh_on hv1 "checkpoint-create-as $1" >/dev/null
}

describe() { # everything that must not change
    virsh_on hv1 "dumpxml --inactive $vm; snapshot-list $vm; checkpoint-list $vm; dominfo $vm" | grep -v 'CPU time'
    lab exec hv1 sh -ec 'md5sum "$0".base "$0".iso "$1"_VARS.fd "$2"/tpm2/*.permall
        getfacl -p "$0".* "$1"_VARS.fd "$2"/tpm2/*.permall
        qemu-io -r -U -c "read -q -P 1 1M 1M" -c "read -q -P 2 2M 6M" "$0.qcow2"' "$directory/$vm" "$NVRAM/$vm" "$TPM_STATE/$uuid"
}
is_unchanged() {
    local except=()
    # The destination's swtpm has received the shared state by then, and has saved it with a new time.
    [ "$phase $directory" != "switchover $SHARED" ] || except=(-I '^[0-9a-f]\{32\} .*permall$')
    describe >"$WORK/after" && diff "${except[@]}" "$WORK/before" "$WORK/after"
}
is_copying() { virsh_on hv1 domjobinfo "$vm" | has -E '^Data processed: +[1-9]'; }
has_failed() { lab exec hv2 test -e /run/failed; }
is_absent_on_hv2() { omits "$vm" virsh_on hv2 list --all --name; }
has_settled() { plan_ended "$(cat "$WORK/plan")" hv2 && is_absent_on_hv2 && [ -z "$(lab exec hv1 ls /var/lib/skein/transfers)" ]; }
cancel() { skein_on hv2 plan cancel --yes $(as operator) "$(cat "$WORK/plan")"; }
begin() { wait_until 30 request --bandwidth 1 "${options[@]}" "$vm" hv2 && approve; }

fail_in_hook() { lab exec hv2 touch "/run/fail-$1" && begin && wait_until 20 has_failed; }
break_hook() { fail_in_hook migrate; }
break_qemu_start() { fail_in_hook start; }
break_cancel() { begin && wait_until 20 is_copying; }
break_qemu_crash() { break_cancel && lab exec hv2 sh -c 'kill -9 "$(cat "/run/libvirt/qemu/$0.pid")"' "$vm"; }
break_daemon_crash() { break_cancel && lab kill hv2 libvirtd && lab start hv2 libvirtd; }
break_agent_crash() { break_cancel && lab kill hv1 agent && virsh_on hv1 domjobabort "$vm" && lab agent start hv1 && wait_until 20 has_planner hv2; }
# The destination has all the data, and then cannot save the definition.
break_switchover() {
    break_cancel && lab exec hv2 mkdir "/etc/libvirt/qemu/$vm.xml.new" || return 1
    wait_until 40 eval 'speed_up; lab logs hv2 libvirtd | has "$vm.xml.new"'
}
speed_up() { virsh_on hv1 "blockjob $vm vda --bandwidth 100; migrate-setspeed $vm 100" >/dev/null 2>&1 || :; }

break_each_phase() {
    uuid=$(virsh_on hv1 domuuid "$vm")
    for phase in "${PHASES[@]}"; do
        [ "$phase" != switchover ] || [ "$directory" = $LOCAL ] || [ -n "$swtpm" ] || continue
        describe >"$WORK/before"
        check "$vm, $phase: the migration is interrupted" "break_$phase"
        cancel >/dev/null 2>&1 || : # the plan may have failed already
        check "$vm, $phase: nothing is left on the destination" wait_until 30 has_settled
        lab exec hv2 rm -rf /run/fail-migrate /run/fail-start /run/failed "/etc/libvirt/qemu/$vm.xml.new"
        check "$vm, $phase: its files are unchanged" is_unchanged
        check "$vm, $phase: it stops and starts" prints "running (booted)" virsh_on hv1 "destroy $vm; start $vm; domstate --reason $vm"
    done
}

vm=own directory=$LOCAL options=(--copy-storage)
start_full_vm $vm $directory
break_each_phase
check "it migrates if nothing breaks" migrated --copy-storage $vm hv2
virsh_on hv2 destroy $vm >/dev/null

share() { # DIRECTORY
    for host in hv1 hv2; do
        lab exec $host sh -c 'mkdir -p "$0$1" "$1" && mount --bind "$0$1" "$1"' $SHARED "$1"
    done
}

# An offline migration also carries the saved memory, and the snapshots and bitmaps inside the images. It needs shared TPM state.
share $TPM_STATE
vm=saved directory=$LOCAL options=(--copy-storage)
start_full_vm $vm $directory
uuid=$(virsh_on hv1 domuuid $vm)
virsh_on hv1 "checkpoint-delete $vm $(virsh_on hv1 checkpoint-list $vm --name); destroy $vm" >/dev/null
lab exec hv1 sh -ec 'qemu-img snapshot -c inside "$0" && qemu-img bitmap --add "$0" foreign' "$LOCAL/$vm.qcow2"
virsh_on hv1 "start $vm; checkpoint-create-as $vm" >/dev/null
describe_saved() { describe && lab exec hv1 md5sum "$LOCAL/$vm.qcow2" "/var/lib/libvirt/qemu/save/$vm.save"; }
is_saved_unchanged() { describe_saved | diff "$WORK/before" -; }
is_saved() { skein_on hv1 vm list -o json | jq -e --arg vm $vm 'any(.vms[]; .name == $vm and .state == "stopped")'; }
is_sending() { skein_on hv1 plan show -o json "$(cat "$WORK/plan")" | jq -e 'any(.progress[]; .percent > 0)'; }
has_no_copies() { has_settled && lab exec hv2 sh -c '! ls "$0".*' "$LOCAL/$vm"; }
break_offline_cancel() { begin && wait_until 30 is_sending; }
break_offline_daemon_crash() { break_offline_cancel && lab kill hv2 libvirtd && lab start hv2 libvirtd; }
break_offline_agent_crash() { break_offline_cancel && lab kill hv1 agent && lab agent start hv1 && wait_until 20 has_planner hv2; }
break_offline_switchover() { # the destination has all files, and cannot save the definition
    lab exec hv2 mkdir "/etc/libvirt/qemu/$vm.xml.new"
    wait_until 30 request "${options[@]}" $vm hv2 && approve && wait_until 60 eval 'lab logs hv2 libvirtd | has "$vm.xml.new"'
}
for phase in cancel daemon_crash agent_crash switchover; do
    virsh_on hv1 managedsave $vm >/dev/null
    wait_until 20 is_saved >/dev/null
    describe_saved >"$WORK/before"
    check "$vm, $phase: the migration is interrupted" "break_offline_$phase"
    cancel >/dev/null 2>&1 || : # the plan may have failed already
    check "$vm, $phase: no disk is left on the destination" wait_until 60 has_no_copies
    check "$vm, $phase: its files are unchanged" is_saved_unchanged
    check "$vm, $phase: it resumes" prints "running (restored)" virsh_on hv1 "start $vm; domstate --reason $vm"
done
virsh_on hv1 destroy $vm >/dev/null

share $NVRAM
vm=common directory=$SHARED options=()
start_full_vm $vm $directory
break_each_phase
has_own_definition() { virsh_on "$1" list --all --persistent --name | has -x $vm && omits persistent_state virsh_on "$1" dumpxml --inactive $vm; }
virsh_on hv1 destroy $vm >/dev/null
check "it migrates offline" migrated --mode offline $vm hv2
check "its definition replaces the temporary one" has_own_definition hv2
virsh_on hv2 start $vm >/dev/null
if [ -n "$swtpm" ]; then
    check "it migrates live with its shared state" migrated $vm hv1
    check "its definition replaces the temporary one again" has_own_definition hv1
    virsh_on hv1 undefine --keep-nvram --keep-tpm --snapshots-metadata $vm >/dev/null
    check "it also migrates as a transient VM" migrated $vm hv2
    check "which it remains" omits $vm virsh_on hv2 list --all --persistent --name
fi
check "no state is reported as lost" omits VM_STATE_LOST eval 'skein_on hv1 status || :'
lab exec hv2 sh -c 'rm "$0"/tpm2/*.permall' "$TPM_STATE/$uuid"
virsh_on hv2 "suspend $vm; resume $vm" >/dev/null # so that the host describes the VM again
check "lost TPM state is an error" wait_until 15 prints "TPM state of VM common" eval 'skein_on hv1 status || :'
