#!/usr/bin/env bash
# A slow start, a slow exit, a hung QEMU and a hung pool affect only themselves: the host stays usable, and another VM migrates.
#
# needs: lab
# duration: 120
# covers: agent/io/libvirt/observe agent/io/libvirt/query agent/io/libvirt/vm/domain_state.c
set -eu
export SKEIN_LAB_QEMU_ROOT=1 # the stand-ins for QEMU and its files need root
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/lab.sh
. "$E2E/lib/lab.sh"
# shellcheck source=tests/e2e/lib/mesh.sh
. "$E2E/lib/mesh.sh"
agents_of_own 2

health() { { skein_on hv1 status -o json || :; } | jq -en "input | .health | $1"; }
listed() { # VM HOST STATE
    skein_on hv1 vm list -o json | jq -e "[.vms[] | select(.name == \"$1\") | [.host, .state]] == [[\"$2\", \"$3\"]]"
}
migrates_to() { move_by_plan web "$1" hv1 && wait_until 10 listed web "$1" running; }
stays_responsive() { # for longer than the timeout of an observation
    sleep 15
    health 'all(.code != "SKEIN_HYPERVISOR_SILENT")'
}
signal_qemu() { lab exec hv1 sh -c "kill -$1 \$(cat /run/libvirt/qemu/large.pid)"; }

lab guest add web --host hv1 --memory 32
lab guest add large --host hv1 --memory 32
wait_until 10 guests_seen 2 hv1 >/dev/null

signal_qemu STOP
check "a hung QEMU is named" wait_until 20 health 'any(.code == "SKEIN_VM_UNRESPONSIVE" and .about == "large")'
check "another VM leaves its host" migrates_to hv2
signal_qemu CONT
check "the finding ends" wait_until 10 health 'all(.code != "SKEIN_VM_UNRESPONSIVE")'

# libvirt holds the domain's lock during a hook, as it does while the kernel frees a large VM's memory.
lab exec hv1 sh -c 'mkdir -p /etc/libvirt/hooks && cat >/etc/libvirt/hooks/qemu && chmod 755 /etc/libvirt/hooks/qemu' <<'HOOK'
#!/bin/sh
while [ "$1 $2" = "large stopped" ] && [ -e /run/slow ]; do sleep 1; done
HOOK
lab exec hv1 sh -c "touch /run/slow && kill -HUP \$(cat /run/libvirtd.pid)"
sleep 3
virsh_on hv1 destroy large >/dev/null &
check "a slow exit does not silence the host" stays_responsive
check "another VM arrives meanwhile" migrates_to hv1
check "the exit is still in progress" kill -0 $!
lab exec hv1 rm /run/slow
wait $!
check "its end is seen" wait_until 10 listed large hv1 stopped

# This QEMU answers its monitor late, like one that preallocates its memory.
lab exec hv1 sh -c 'cat >/srv/shared/slow-qemu && chmod 755 /srv/shared/slow-qemu && touch /run/slow' <<'EMULATOR'
#!/bin/sh
case $* in *guest=large*) while [ -e /run/slow ]; do sleep 1; done ;; esac
exec /usr/bin/qemu-system-x86_64 "$@"
EMULATOR
virsh_on hv1 dumpxml large | sed 's,<emulator>[^<]*,<emulator>/srv/shared/slow-qemu,' | virsh_on hv1 define /dev/stdin >/dev/null
virsh_on hv1 start large >/dev/null &
check "a slow start does not silence the host" stays_responsive
check "the starting VM is listed" wait_until 10 listed large hv1 paused
check "another VM leaves meanwhile" migrates_to hv2
lab exec hv1 rm /run/slow
wait $!
check "the VM is seen running" wait_until 10 listed large hv1 running

# The firmware is a halt instruction, so the guest does not change its UEFI variables.
NVRAM=/var/lib/libvirt/qemu/nvram/uefi.fd
lab exec hv1 sh -c "head -c 128K /dev/zero | tr '\\0' '\\364' >/srv/shared/halt.fd && head -c 128K /dev/urandom >$NVRAM"
variables=$(lab exec hv1 sha256sum "$NVRAM")
virsh_on hv1 define /dev/stdin <<END
<domain type='qemu'><name>uefi</name><memory unit='MiB'>32</memory><features><acpi/></features>
  <os><type arch='x86_64' machine='pc'>hvm</type><loader readonly='yes' type='pflash'>/srv/shared/halt.fd</loader>
    <nvram template='/srv/shared/halt.fd'>$NVRAM</nvram></os></domain>
END
virsh_on hv1 start uefi
lab exec hv2 sh -c 'mkdir /run/iso /run/export; setsid bindfs -f /run/export /run/iso </dev/null >/dev/null 2>&1 & echo $! >/run/iso.pid'
wait_until 10 lab exec hv2 mountpoint -q /run/iso
wait_until 10 guests_seen 3 hv1 >/dev/null
virsh_on hv2 pool-create-as iso dir --target /run/iso # it usually hangs before the agent has listed it
lab exec hv2 sh -c "kill -STOP \$(cat /run/iso.pid)"
virsh_on hv2 pool-refresh iso >/dev/null &
check "a hung pool is named" wait_until 30 health 'any(.code == "SKEIN_POOL_UNRESPONSIVE" and .about == "iso")'
check "a UEFI guest arrives on its host" move_by_plan uefi hv2 hv1
check "with its variables" prints "$variables" lab exec hv2 sha256sum "$NVRAM"
lab exec hv2 sh -c "kill -CONT \$(cat /run/iso.pid)"
wait $!

check "no observation has failed" omits "cannot query the hypervisor" lab logs hv1 agent
