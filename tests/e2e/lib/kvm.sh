# shellcheck shell=bash
# kvm.sh - helpers for tests on hosts with their own kernel (deploy/kvm-lab). Source lib.sh and witness.sh first.

export SKEIN_KVM_LAB_ROOT=${SKEIN_KVM_LAB_ROOT:-/var/lib/skein-kvm-lab-tests}
HOSTS=(hv1 hv2)
SKIPPED=()

kvm_lab() { "$REPO/deploy/kvm-lab" "$@"; }
on() { kvm_lab in "$@"; }
desk() { on desk env -C /root "$@"; }
skein() { desk skein "$@"; }

# skip NAME REASON: reports a check that cannot run on these hosts.
skip() {
    _checks=$((_checks + 1))
    SKIPPED+=("$1")
    echo "ok $_checks - $1 # SKIP $2"
}

# eventually SECONDS COMMAND...: like `within`, but polls slowly, because each poll takes CPU time from the emulated hosts.
eventually() {
    local end=$((SECONDS + $1)) status
    until _run "${@:2}" >"$WORK/.polled.$BASHPID" 2>&1 && ((status == 0)); do
        ((SECONDS < end)) || { cat "$WORK/.polled.$BASHPID" && return 1; }
        sleep 4
    done
}

# on_all COMMAND...: runs COMMAND HOST for all hosts in parallel.
on_all() {
    local host pid pids=() status=0
    for host in "${HOSTS[@]}"; do
        "$@" "$host" &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do wait "$pid" || status=1; done
    return $status
}

# shows FILTER ARGUMENT...: the JSON output of the skein command satisfies the jq filter.
shows() {
    local json
    json=$(skein "${@:2}" -o json) || [ -n "$json" ]
    jq -e "$1" <<<"$json" || { jq -c . <<<"$json" && return 1; }
}

all_up() { shows '[.hosts[] | select(.name != "witness") | .state == "up" and .hypervisor_ok] == [true, true]' host list; }

# install_packages DIRECTORY NAME: the desk and the witness can reach a mirror, and the hosts have all dependencies.
install_packages() {
    tar -C "$1" -c . | on "$2" sh -c 'rm -f /root/*.deb && tar -C /root -x --no-overwrite-dir'
    case $2 in
    desk) kvm_lab net desk sh -c 'apt-get install -qy --no-install-recommends --reinstall --allow-downgrades /root/skein_*.deb' ;;
    witness) kvm_lab net witness sh -c 'apt-get install -qy --no-install-recommends --reinstall /root/*.deb &&
        apt-get satisfy -qy --no-install-recommends ipmitool "fence-agents-ipmilan | fence-agents"' ;;
    *) on "$2" sh -c 'dpkg -i /root/*.deb' ;;
    esac
}

# ---- guests ----

runs() { on "$1" virsh -q list --name --state-running | has -x "$2"; }
other_than() { if [ "$1" = hv1 ]; then echo hv2; else echo hv1; fi; }

host_of() { # VM
    local host
    for host in "${HOSTS[@]}"; do
        if runs "$host" "$1"; then echo "$host" && return; fi
    done
    return 1
}

# The witness of witness.sh, read from the NFS server's own file system.
witness_log() { on hv1 head -c 4096 "/srv/export/$1.raw" | tr -d '\0'; }
writes() { eventually 300 log_differs "$1" "$(witness_log "$1")"; }

is_known() { shows "any(.vms[]; .name == \"$1\" and .host == \"$2\" and .state == \"running\")" vm list; }

# start_web1 HOST: starts the tiny guest that most steps use, unless it is running on either host.
start_web1() {
    host_of web1 || kvm_lab guest "$1" web1 1
    writes web1
    throttle "$(host_of web1)" web1
}

# throttle HOST VM: limits a guest to 4 % of a CPU. Its timer would otherwise take much of the emulated CPU.
throttle() { on "$1" virsh -q schedinfo "$2" --live --set vcpu_quota=4000 >/dev/null; }

remove_guest() { # HOST VM
    on "$1" virsh -q "destroy $2; undefine $2"
}

# libvirtd examines QEMU at the first request after a boot, which can take an emulated host longer than a pre-migration check may.
warm_up() { on "$1" virsh domcapabilities >/dev/null; }

# migrate VM HOST [OPTION...]: repeats a plan only if it has timed out before the migration started.
migrate() {
    local attempt
    on_all warm_up
    for attempt in 1 2 3; do
        eventually 300 all_up
        eventually 300 is_known "$1" "$(other_than "$2")"
        ! skein migrate --yes --wait=1200 "${@:3}" "$1" "$2" 2>&1 | tee "$WORK/migration" || break
        grep -qE 'did not start the action|took longer than [0-9]+ ms' "$WORK/migration"
        echo "attempt $attempt has timed out"
    done
    runs "$2" "$1"
}

place() { runs "$2" "$1" || migrate "$1" "$2"; }

# ---- AppArmor ----

is_confined() { # HOST VM
    # shellcheck disable=SC2016 # expanded on the host
    on "$1" sh -c 'cat "/proc/$(cat "/run/libvirt/qemu/$1.pid")/attr/current"' - "$2" | has -x 'libvirt-.* (enforce)'
}

# denials HOST: the AppArmor denials since the last call for this host, including those of earlier boots.
# QEMU 10 asks whether each block device is zoned. libvirt's profile denies that query, with or without Skein.
denials() {
    on "$1" journalctl -q -o cat --cursor-file /root/denials.cursor _TRANSPORT=audit + _TRANSPORT=kernel |
        sed -n '\|profile="libvirt-.*/queue/zoned"|d; /apparmor="DENIED"/p'
}

no_denials() { # HOST
    local found
    found=$(denials "$1")
    [ -z "$found" ] || { echo "$1: $found" && return 1; }
}
