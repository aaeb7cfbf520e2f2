#!/usr/bin/env bash
# While a guest moves, its operator goes on working on it by his own virsh: processors, devices, its name, a snapshot, sleep.
# Each of these ends, with an answer; the guest arrives, in one copy and as it was; and nothing is left where it came from.
#
# needs: lab
# duration: 90
# covers: agent/io/libvirt/migration/move.c agent/io/libvirt/vm/definition agent/io/libvirt/migration/compare.c
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"

agents_of_own 3
lab guest add web --host hv1 --memory 96 --wset 60 --vcpus 2
lab exec hv1 truncate -s 1M /srv/shared/more.raw
wait_until 30 guests_seen 1 hv3

begin() { # HOST: sets plan, which is under way
    # shellcheck disable=SC2046
    {
        ask_for web "$1" hv3
        wait_until 20 plan_waits hv3
        plan=$(cat "$WORK/plan")
        skein_on hv3 plan approve "$plan" --yes $(as approver) >/dev/null
    }
}
copying() { virsh_on "$1" domjobinfo web 2>/dev/null | has "Data processed"; }

declare -A meddled=(
    [processors]="setvcpus web 1 --live --config"
    [name]="domrename web web2"
    [sleep]="dompmsuspend web mem"
    [attached]="attach-disk web /srv/shared/more.raw vdb --live --config --subdriver raw"
    [detached]="detach-disk web vda --live --config"
    [snapshot]="snapshot-create-as web s1 --disk-only"
    [definition]="setmem web 64M --config"
)
meddle() { # HOST WHAT: in the background; $WORK/WHAT.ended has its status when it is over
    # shellcheck disable=SC2086 # a command and its arguments
    {
        virsh_on "$1" ${meddled[$2]} >"$WORK/$2.said" 2>&1 </dev/null && status=0 || status=$?
        echo $status >"$WORK/$2.ended"
    } &
}
refused() {
    wait_until 40 test -s "$WORK/$1.ended"
    fails grep -x 0 "$WORK/$1.ended" && grep error: "$WORK/$1.said"
}
described() { virsh_on "$1" dumpxml web --inactive | grep -vE '<(address|alias|seclabel)'; }
nothing_left() { # HOST
    virsh_on "$1" list --all --name | tee "$WORK/left"
    fails grep web "$WORK/left" && fails lab exec "$1" sh -c 'ls /etc/libvirt/qemu/web*.xml'
}

move_meddled_with() { # FROM TO RATE
    local what
    rm -f "$WORK"/*.ended
    lab link "$1" "$3" --net migration
    begin "$2"
    check "a move to $2 is under way" wait_until 30 copying "$1"
    for what in "${!meddled[@]}"; do meddle "$1" "$what"; done
    check "it ends" wait_until 90 plan_ended "$plan" hv3
    check "well" plan_is "$plan" SUCCEEDED hv3
    for what in "${!meddled[@]}"; do
        check "virsh ${meddled[$what]} is told that it was not done" refused "$what"
        note "$(grep error: "$WORK/$what.said" | tail -n 1)"
    done
    lab link "$1" up
    check "the guest runs there, in one copy" eval "guest_is web $2 && beats_on web"
    check "as it was" eval "described $2 | diff '$WORK/before.xml' -"
    check "nothing of it is left where it came from" nothing_left "$1"
}

described hv1 >"$WORK/before.xml"
move_meddled_with hv1 hv2 25mbit # in less than the 30 s for which libvirt lets them wait
move_meddled_with hv2 hv1 12mbit # in more
