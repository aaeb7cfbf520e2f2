#!/usr/bin/env bash
# One command lets a host without a BMC sleep: Skein finds the card behind its bridge, arms it, and has another host send the packet.
# A network that is gone after the wake-up keeps VMs away until it is back.
#
# needs: lab
# duration: 80
# covers: agent/io/host/network/wake_card.c agent/core/fleet/wake_on_lan.c agent/core/fleet/woken_host.c
# covers: agent/ctl/power/cmd_power_wake_on_lan.c
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"

if [ -n "${SKEIN_SANITIZED-}" ]; then
    echo "a library with a sanitizer cannot be preloaded into all programs of a host"
    exit 77
fi

# shellcheck disable=SC2046 # as() prints several words
signed() { skein_on hv1 "${@:2}" $(as "$1"); }
card_is() { skein_on hv1 power wake-on-lan --dry-run hv2 2>&1 | has "$1"; }
ask() { signed operator host "$1" --yes hv2 >"$WORK/plan"; }
carry_out() {
    wait_until 30 ask "$1" || return 1
    signed approver plan approve --yes "$(<"$WORK/plan")"
    wait_until 90 plan_is "$(<"$WORK/plan")" SUCCEEDED hv1
}
health_has() { skein_on hv1 status -o json | jq -r '.health[].message' | has "$1"; }
orders() { cat "${SKEIN_LAB_ROOT:-/var/lib/skein-lab}/$SKEIN_LAB/log/power"; }

AGENT_CONFINED=1 agents_of_own 2
check "a card without wake-on-LAN is refused" wait_until 30 is_refused_with "the driver of the card eth0 has no wake-on-LAN" \
    signed admin power wake-on-lan hv2

lab agent stop hv2
lab exec hv2 sh -ec 'cat >/etc/wake-card.so
    echo /etc/wake-card.so >/etc/ld.so.preload
    ip link add br0 up address 4a:1b:2c:3d:4e:02 type bridge forward_delay 0
    ip address flush dev eth0
    ip link set eth0 master br0
    ip address add 10.77.0.2/24 dev br0
    ip link add office up type bridge' <"${SKEIN_BUILD:-$REPO/build}/tests/wake-card.so"
lab exec hv1 ip neighbour flush all
lab agent start hv2
check "the card behind the bridge is found" wait_until 30 card_is "card eth0 (52:54:77:00:00:02).*packet: hv1"
check "one command selects it" signed admin power wake-on-lan hv2
check "the doctor shows it" wait_until 30 eval '{ skein_on hv2 doctor || :; } | has "Wake-on-LAN uses the card eth0"'
check "it is not armed yet" fails lab exec hv2 test -e /run/wake-card.armed
check "the host passes a wake test" carry_out drill
check "its card was armed" lab exec hv2 test -e /run/wake-card.armed
check "and a packet has woken it" eval 'orders | has "^packet hv2"'

check "it enters standby again" carry_out standby
lab exec hv2 ip link delete office
sleep 15 # a frozen host's kernel has not suspended, so its list of networks must expire
check "it wakes without a network" carry_out wake
check "which the health names" wait_until 30 health_has "no VM can migrate to hv2.*network office is missing"
check "another standby would hide that" prints "network office is missing" fails ask standby
check "an operator accepts the loss" signed admin host tag hv2 standby.ignore=office
check "and the host takes VMs again" wait_until 30 fails health_has "no VM can migrate"
