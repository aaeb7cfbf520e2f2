#!/usr/bin/env bash
# The faults of 60-faults.sh for restarts by high availability: the agent or skein-hostd of the host that starts the VM is killed
# at each stage of the restart. The VM must run again exactly once, with one definition, and be protected again.
#
# usage: 60-faults-restart.sh [--causes "crash host"] [--stages "STAGE..."] [--processes "agent hostd"]      (all of them)
# After a crash of QEMU, the VM restarts in place. After the failure of its host, it restarts on another host.
#
# needs: lab
# duration: 400
# timeout: 1800
# covers: agent/core/execution/start.c agent/core/execution/restart.c agent/hostd/ agent/io/hostd/
# shellcheck disable=SC2016 # the hosts' shells and eval expand these variables
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/lab.sh"
. "$E2E/lib/mesh.sh"
. "$E2E/lib/fault.sh"
. "$E2E/lib/witness.sh"
. "$E2E/lib/ha.sh"

causes="crash host" stages="received reserved started starting ended" processes="agent hostd"
while [ $# -gt 0 ]; do
    case $1 in
    --causes) causes=$2 ;;
    --stages) stages=$2 ;;
    --processes) processes=$2 ;;
    *) echo "60-faults-restart.sh: unknown argument '$1'" >&2 && exit 2 ;;
    esac
    shift 2
done

# The stage "starting" is within libvirt's start call, so a hook of libvirt waits there.
add_hook() {
    lab exec "$1" sh -c 'mkdir -p /etc/libvirt/hooks && cat >/etc/libvirt/hooks/qemu && chmod +x /etc/libvirt/hooks/qemu' <<'END'
#!/bin/sh
[ "$2" = start ] && grep -qsx starting /run/skein/stop-at || exit 0
mv /run/skein/stop-at /run/skein/stopped
while [ -e /run/skein/stopped ]; do sleep 0.05; done
END
}

arm() { # HOST STAGE
    case $2 in
    received) stop_at "$1" source RECEIVED ;;
    reserved) stop_at "$1" destination RESERVED ;;
    started) stop_at "$1" source STARTED ;;
    starting) lab exec "$1" sh -c 'echo starting >/run/skein/stop-at' ;;
    ended) stop_at "$1" source DONE ;;
    esac
}

find_stopped() { { stopped hv1 && echo hv1; } || { stopped hv2 && echo hv2; }; }
runs_once() { [[ $(rows_of "$1") =~ ^hv[0-9]\ running$ ]] && booted 2 "$1" && is_writing "$1"; }
is_settled() { skein_on "$ASK" plan list -o json | jq -e '[.plans[].state] | debug | all(IN("SUCCEEDED", "FAILED", "CANCELLED"))'; }

one_restart() { # GUEST CAUSE STAGE PROCESS
    local guest=$1 home=hv1 host
    [ "$2" = crash ] || home=hv3
    witnessed "$guest" $home
    wait_until 20 eval 'are_protected $guest && booted 1 $guest'
    arm hv1 "$3"
    if [ "$2" = crash ]; then
        lab exec hv1 sh -c 'kill -KILL "$(cat "/run/libvirt/qemu/$1.pid")"' - "$guest"
    else
        arm hv2 "$3"
        fail_host hv3
        wait_until 10 admin ha confirm hv3 --yes
    fi
    wait_until 20 find_stopped
    host=$(find_stopped)
    fault_begin "destination-$4" - "$host"
    go_on hv1
    go_on hv2
    fault_end "destination-$4"
    wait_until 60 booted 2 "$guest"
    [ "$2" = crash ] || lab start hv3 power
    wait_until 30 eval 'runs_once $guest && are_protected $guest && is_settled'
    lab guest remove "$guest"
}

hooked_agents
export SKEIN_BUILD=$WORK/hooked
agents_of_own 3
add_hook hv1
add_hook hv2
# libvirt finds both hooks when the agent installs the start gate.
check "high availability is enabled" wait_until 20 admin ha enable --yes

n=0
for cause in $causes; do
    for stage in $stages; do
        for process in $processes; do
            n=$((n + 1))
            check "$cause: $process is killed at the stage $stage" one_restart "vm$n" "$cause" "$stage" "$process"
            ((_failed == 0)) || exit 1
        done
    done
done
for host in hv1 hv2 hv3; do
    check "the audit of $host is intact" skein_on "$host" audit verify
done
