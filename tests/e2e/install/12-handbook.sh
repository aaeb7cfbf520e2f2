#!/usr/bin/env bash
# The manual installation guide on Debian machines (deploy/machines): its commands and configuration are taken from the pages
# and run as written, from `apt install` to `apt purge`.
#
# usage: 12-handbook.sh [SUITE SUITE SUITE SUITE]   of hv1 to hv4: bookworm (default) or trixie. hv1 and hv2 have the same, and
#                                                   none is newer
#
# needs: machines
# duration: 240
# timeout: 1800
# covers: docs/how-to/install-manually.md docs/how-to/uninstall.md deploy/systemd/ deploy/debian/
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/machines.sh"
. "$E2E/lib/guide.sh"

suites=("" "${1:-bookworm}" "${2:-bookworm}" "${3:-bookworm}" "${4:-bookworm}")
HOSTS="hv1 hv2 hv3"

# ---- blocks of the page

open_pages install/12-handbook.sh how-to/{san-storage,install,install-manually,uninstall}.md

# What somebody has in the same terminal, exports of earlier blocks, and who looks for the number of the plan that waits.
cat >"$WORK/person" <<'END'
plan() {
    for _ in $(seq 60); do
        skein plan list | awk '$2 == "PENDING_APPROVAL" { id = $1 } END { print id; exit id == "" }' && return
        sleep 0.5
    done
}
END
terminal() { # HOST FILE
    cat "$WORK/person"
    grep -hs '^export ' "$WORK/terminal-$1" || :
    # shellcheck disable=SC2016 # the machine's variables
    tail -n +2 "$2" | sed '/PLAN/{s/PLAN/$PLAN/g;s/^/PLAN=$(plan)\n/}'
    tail -n +2 "$2" >>"$WORK/terminal-$1"
}

run_on() { # FILE HOST
    set -- "$2" "$1"
    local way=in
    ! grep -q '^apt ' "$2" || way=net
    terminal "$1" "$2" >"$WORK/typed-$1"
    machines "$way" "$1" timeout 150 bash -c 'cd /root; eval "set -e
$(cat)" </dev/null' <"$WORK/typed-$1"
}

# page WORDS [HOST]: carries out the next block, in which these words have to be; with HOST an earlier one, there.
# A check runs in a subshell: where the page is open stands in a file.
echo 0 >"$WORK/next"
page() {
    local file how hosts host n
    if [ $# -gt 1 ]; then
        file=$(grep -lF -- "$1" "$WORK"/blocks/* | sed -n 1p)
    else
        n=$(($(cat "$WORK/next") + 1))
        echo $n >"$WORK/next"
        file=$WORK/blocks/$(printf %03d $n)
    fi
    read -r how hosts <"$file"
    hosts=${hosts% \#*}
    grep -qF -- "$1" "$file" || { echo "the handbook goes on otherwise:" && cat "$file" && return 1; }
    if [ "$how" = run ]; then
        together "${2:-$hosts}" run_on "$file"
        return
    fi
    for host in ${2:-${hosts% *}}; do
        tail -n +2 "$file" | on "$host" sh -c 'cat >>"$1"' - "${hosts##* }"
    done
}

# ---- machines on which people work already

for suite in $(printf '%s\n' "${suites[@]}" | sort -u); do check "packages for $suite are made" packages_of "$suite"; done
arrives() { machines up --suite "$2" "$1" && give "$1"; } # HOST SUITE
check "a desk" arrives desk "${suites[1]}"
for n in 1 2 3; do check "hv$n has ${suites[n]}" arrives hv$n "${suites[n]}"; done
check "a guest runs on hv1" machines guest hv1 web1

# ---- the first hosts

check "how many VMs are on SAN disks is told before anything is installed" prints 0 page "virsh domstats"
check "apt installs the packages" page "apt install"
check "and on the desk" apt_install desk './skein_*.deb'
check "identities are made and brought to the hosts" page "skein init"
check "they go to their places" page "/etc/pki/"
check "libvirtd is configured" page tls_allowed_dn_list
check "QEMU is configured" page lock_manager
check "libvirtd listens" page "libvirtd-tls.socket"
check "the agents start" page "systemctl start skein-agent"
for host in $HOSTS; do
    check "status of $host is OK" wait_until 20 healthy "$host"
    check "doctor finds nothing on $host" wait_until 5 clean "$host"
done
# The status allows a new agent time for its first listing, which waits until libvirt has probed QEMU.
have_listed_vms() { on "$1" skein host list -o json | jq -e '[.hosts[].vms | numbers] | length == 3'; }
for host in $HOSTS; do check "$host has the first listing of every host" wait_until 90 have_listed_vms "$host"; done
page "skein doctor" >/dev/null || : # fails where there is no KVM
check "a guest moves by a command" page "skein migrate"
check "it runs at its destination" runs hv2 web1
check "and goes on" beats hv2 web1

bundle() {
    on hv1 sh -ec 'cd /root; skein support-bundle --to bundle "$(skein plan list -o name | tail -n 1)" || :; grep -q skein-agent bundle/hv1-journal.txt'
}
check "a support bundle has the journal" bundle

known() { on hv2 skein vm list | has "^$1 .*running"; } # one that starts is paused for a moment
waits() { on hv1 skein plan list | has PENDING_APPROVAL; }
for vm in mail1 mail2; do check "a guest more runs on hv3" machines guest hv3 $vm; done
check "which all know" wait_until 15 known mail2
for host in hv1 hv2; do machines heat $host 30; done # each of the two VMs is charged with half of the heat
check "hv3 gets hot" machines heat hv3 92
check "meanwhile a machine more arrives" arrives hv4 "${suites[4]}"
check "and gets the packages" page "apt install" hv4
check "a policy proposes to relieve it" wait_until 40 waits
check "what people approve is done" page "skein plan approve"
left() { [ "$(on hv3 virsh -q list | wc -l)" -lt 2 ]; }
check "a guest has left" left
check "hv3 is cool again" machines heat hv3 45

# ---- what the agent does beside moves, within the bounds of its unit

own() { # COMMANDS: typed at the desk, though not in the handbook
    printf 'run desk\n%s\n' "$1" >"$WORK/own"
    run_on "$WORK/own" desk
}
anna="--key dc1/people/anna.key --passphrase-file pw"
check "two pools on hv2" on hv2 sh -ec 'for pool in slow fast; do
    virsh -q pool-define-as $pool dir --target /var/lib/$pool; virsh -q pool-build $pool; virsh -q pool-start $pool; done'
check "a guest runs there" machines guest hv2 disk1
place() { on hv2 virsh -q domblklist disk1 | has "/var/lib/$1/"; }
for pool in slow fast; do
    check "its disk is to go to pool $pool" wait_until 20 own "skein migrate disk1 --storage vda=$pool"
    check "which is approved" own "skein plan approve PLAN $anna --yes --wait"
    check "and done" place $pool
done
check "the old file is gone" on hv2 sh -c '[ -z "$(ls /var/lib/slow)" ]'
on hv2 systemd-run -q --unit other perl -MIO::Socket::INET -e '@s = IO::Socket::INET->new(Listen => 1, LocalPort => 49200); sleep 600'
taken() {
    { on hv2 skein doctor -o json || :; } | jq -e 'any(.findings[]; .code == "PORT_TAKEN" and (.evidence | test("49200")))'
}
check "the doctor sees who sits on a port for migrations" wait_until 5 taken
on hv2 systemctl stop other
on hv2 virsh -q destroy disk1

# ---- a host joins

check "hv1 becomes an issuer: its certificate" page "cert issuer"
check "its configuration" page "issuer ="
check "its agent" page "systemctl restart"
check "an admin makes a token" page "token create"
check "the new host joins" page "skein join"
for words in tls_allowed_dn_list lock_manager; do check "and goes through: $words" page "$words" hv4; done
check "the socket is enabled in vain there, beside a running libvirtd" on hv4 sh -c \
    'systemctl start libvirtd && ! systemctl enable --now libvirtd-tls.socket virtlockd.socket'
check "which the agent's start makes up for" page "systemctl start skein-agent" hv4
four() { on hv4 skein status | has "hosts  *4 up"; }
check "it is one of four" wait_until 20 four
check "doctor finds nothing there" wait_until 5 clean hv4

mended() { # CODE COMMANDS: the doctor finds what these do on hv4, and its remedy works as printed
    on hv4 sh -ec "$2"
    { on hv4 skein doctor -o json || :; } | jq -er --arg code "$1" '.findings[] | select(.code == $code).remedy' >"$WORK/remedy"
    on hv4 sh -ec "$(cat "$WORK/remedy")"
    wait_until 10 clean hv4
}
check "keys that QEMU cannot read are found, and mended" mended NO_CERTIFICATE "chmod 700 /etc/pki"
check "so is a libvirtd that does not listen" mended LIBVIRT_NO_TLS "systemctl disable libvirtd-tls.socket
    systemctl stop 'libvirtd*'; systemctl start libvirtd"

# ---- two releases in one fleet

if [ "${suites[4]}" != "${suites[1]}" ]; then
    check "a guest runs on hv4" machines guest hv4 old1
    check "it is to go to the newer QEMU" wait_until 20 own "skein migrate old1 hv2"
    check "which is approved" own "skein plan approve PLAN $anna --yes --wait"
    check "it goes on there" beats hv2 old1
    no_way_back() { { own "skein migrate old1 hv4" 2>&1 || :; } | has QEMU_OLDER; }
    check "the way back is refused with its reason" wait_until 10 no_way_back
fi

# ---- work on a host

check "a guest runs on hv1" machines guest hv1 db1
check "which all know" wait_until 15 known db1
check "a host is drained" page "skein drain"
empty() { [ -z "$(on "$1" virsh -q list)" ]; }
check "nothing runs there" empty hv1
on hv1 systemctl reboot || :
sleep 2
check "it is rebooted" machines up hv1
check "its agent is there again" wait_until 20 on hv1 skein host list
check "and takes VMs again" page "skein restore"
check "what left comes home" own "skein plan approve PLAN $anna --yes --wait"
check "and runs there" runs hv1 db1

# ---- upgraded, and removed

check "packages are installed anew on hv2" page "apt install" hv2
check "status is OK" wait_until 30 healthy hv2
check "a guest runs on hv4" machines guest hv4 last1
check "somebody has enabled the timers there" on hv4 systemctl enable --now skein-report.timer skein-report-keep.timer
purge() { page "apt purge" 2>&1; }
check "hv4 is purged, with a warning about its libvirt key" prints "clientkey.pem controls libvirt on every host" purge
nothing_left() {
    on hv4 sh -ec '
        left=$(find / -xdev \( -path /root -o -path /proc -o -path /var/log -o -path /var/cache/apt \) -prune -o -name "*skein*" -print)
        [ -z "$left" ] || { echo "left: $left"; exit 1; }
        ! { nft list ruleset; systemctl list-units --all --no-legend; ps -e -o comm=; } | grep skein'
}
check "nothing of Skein is left" nothing_left
check "its guest runs on" beats hv4 last1
