# shellcheck shell=bash
# machines.sh - what tests on Debian machines (deploy/machines) share. After lib.sh; the machines go down with the test.
#
#   on HOST CMD...            as its root
#   packages_of SUITE         makes the packages of what is built, in $WORK/packages/SUITE (SKEIN_PACKAGES: a folder that has
#                             such folders already)
#   give HOST                 those of its release lie in /root, as downloaded
#   apt_install HOST [WHAT]   both packages from there, or what is named
#   together HOSTS CMD...     CMD HOST for all hosts at once; fails when one does
#   healthy HOST, clean HOST  by skein status, by skein doctor
#   runs HOST VM, beats HOST VM
export SKEIN_MACHINES_ROOT=${SKEIN_MACHINES_ROOT:-/var/lib/skein-machines-tests} # not somebody's own
machines() { record_crash "$REPO/deploy/machines" "$@"; }
on() { machines in "$@"; }
at_exit machines down
machines down # of a test that was killed

PACKAGES=${SKEIN_PACKAGES:-$WORK/packages}
packages_of() {
    local build=${SKEIN_BUILD:-$REPO/build}
    [ -d "$PACKAGES/$1" ] || "$REPO/deploy/package" --release "$1" --built "$build" --out "$PACKAGES/$1"
}

suite_of() { machines status | awk -v host="$1" '$1 == host { print $3 }'; }
give() { (cd "$PACKAGES/$(suite_of "$1")" && tar -cf - ./*.deb) | on "$1" tar -C /root -xf -; }
apt_install() { machines net "$1" sh -c "cd /root; apt-get install -qq -y ${2:-./skein_*.deb ./skein-agent_*.deb}"; }

# All machines show this computer's pressure stall information, and Skein's policies avoid a host under pressure.
# Call this before the agent starts, so that other tests do not affect the placement.
hide_pressure() { # MACHINE
    on "$1" sh -ec 'mkdir /opt/pressure
        for resource in cpu memory io; do echo "some avg10=0.00 avg60=0.00 avg300=0.00 total=0" >/opt/pressure/$resource; done
        for unit in skein-agent skein-hostd; do
            mkdir -p /etc/systemd/system/$unit.service.d
            printf "[Service]\nBindReadOnlyPaths=-/opt/pressure:/proc/pressure\n" >/etc/systemd/system/$unit.service.d/pressure.conf
        done'
}

together() {
    local host pid pids=() status=0
    for host in $1; do
        "${@:2}" "$host" &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do wait "$pid" || status=1; done
    return $status
}

healthy() { on "$1" skein status | tee "$WORK/status" | has "health *OK" || { cat "$WORK/status" && return 1; }; }
# But for what these machines cannot have: a processor's help, a clock and sysctls of their own.
clean() { # HOST [CODE]: that may be found, too
    on "$1" skein doctor -o json >"$WORK/doctor" || [ -s "$WORK/doctor" ]
    jq -e --arg too "${2-}" '[.findings[].code] - ["NO_KVM", "CLOCK_FREE", "NO_POSTCOPY", $too] == []' "$WORK/doctor" ||
        { cat "$WORK/doctor" && return 1; }
}

runs() { on "$1" virsh domstate "$2" | has running; }
beats() { # its disk and memory came along
    local before
    before=$(on "$1" tail -n 1 "/var/log/libvirt/qemu/$2.console")
    sleep 1
    [ "$before" != "$(on "$1" tail -n 1 "/var/log/libvirt/qemu/$2.console")" ]
}
