#!/usr/bin/env bash
# Machines (deploy/machines) that run the released version's packages, set up by hand, are upgraded by apt: all that they knew is
# still there. Then, under the shipped unit, every shipped policy runs, a guest moves by post-copy and another with its disk; and
# `skein setup` adds a host to that cluster, which it has not made. One host still has a root agent, so the packages refuse its
# upgrade until the administrator finishes the separation.
#
# needs: machines release-last
# duration: 300
# timeout: 5400
set -eu
. "$(dirname "$0")/../lib/released.sh"
released
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/machines.sh"

HOSTS="hv1 hv2 hv3"
sh_on() { on "$1" bash -ec "cd /root; $2"; }
shipped() { sed -n 's/_test\.lua$//p' | grep -v maintenance_drain | sort; } # that one: at a drain
POLICIES=$(ls "$REPO/policies" | shipped) FORMER=$(git -C "$REPO" ls-tree --name-only "$RELEASED:policies" | shipped)

# ---- as it was

check "packages are made" packages_of bookworm
# shellcheck disable=SC2086 # words
check "machines start" machines up $HOSTS hv4
as_released() { (cd "$old" && tar -cf - ./*.deb) | on "$1" tar -C /root -xf - && apt_install "$1"; }
check "they have the released packages" together "$HOSTS hv4" as_released
# shellcheck disable=SC2016 # the machine's variables
check "identities are made, on hv4" sh_on hv4 'echo "correct horse battery staple" >pw
    skein init --cluster dc1 --directory dc1 --admin anna --passphrase-file pw
    skein cert issue --directory dc1 --person bob --roles approver,operator --out . --admin-passphrase-file pw
    for n in 1 2 3; do
        skein cert issue --directory dc1 --host hv$n --dns hv$n --ip 192.0.2.$n --out hv$n
        scp -qr hv$n bob.* dc1/people/anna.* pw hv$n:
    done'
# QEMU runs as root: no other user may take part in a post-copy with this computer's sysctls.
# shellcheck disable=SC2016
by_hand() {
    on "$1" bash -ec 'cd /root; cp -r $HOSTNAME/. /etc/pki/
        echo "tls_allowed_dn_list = [ \"O=dc1,OU=libvirt,CN=*\" ]" >>/etc/libvirt/libvirtd.conf
        printf "%s\n" "lock_manager = \"lockd\"" "user = \"root\"" >>/etc/libvirt/qemu.conf
        systemctl stop "libvirtd*"; systemctl enable --now libvirtd-tls.socket virtlockd.socket; systemctl start libvirtd
        for pool in vms:/srv/vms/images own:/var/lib/libvirt/images; do
            virsh pool-define-as ${pool%:*} dir --target ${pool#*:}; virsh pool-autostart ${pool%:*}; virsh pool-start ${pool%:*}
        done
        cat >/etc/skein/agent.conf <<END
cluster = "dc1"; host = "$HOSTNAME";
mesh = { listen = "192.0.2.${HOSTNAME#hv}:7440"; seeds = [ "192.0.2.1:7440", "192.0.2.2:7440", "192.0.2.3:7440" ]; };
migration = { address = "192.0.2.${HOSTNAME#hv}"; };
raft = { voters = [ "hv1", "hv2", "hv3" ]; };
capacity = { cpu_overcommit = 4.0; };
policies = { active = [ $1 ]; evaluate_interval_s = 5; };
END
        # Only an earlier upgrade leaves a root agent. This repeats what that upgrade did.
        /usr/lib/skein/single-process --upgrade; systemctl daemon-reload
        systemctl start skein-agent' - "$(jq -Rrn '[inputs | tojson] | join(", ")' <<<"$FORMER")"
}
# hv2 has programs that only root can run, and an override that lets them write. The override of hv1 does not matter.
customise() {
    sh_on hv1 'mkdir /etc/systemd/system/skein-agent.service.d; cd $_; printf "[Service]\nLimitNOFILE=70000\n" >files.conf; systemctl daemon-reload'
    sh_on hv2 'mkdir /etc/systemd/system/skein-agent.service.d /srv/site; cd /etc/systemd/system/skein-agent.service.d
        printf "[Service]\nReadWritePaths=/srv/site\n" >override.conf; systemctl daemon-reload
        printf "#!/bin/sh\necho ran >>/srv/site/log\n" >/etc/skein/hooks/change-window; chmod 700 /etc/skein/hooks/change-window'
}
check "administrators customise two hosts" customise
check "hosts are set up by hand" together "$HOSTS" by_hand

requested() { on hv1 skein plan list -o json | jq -er 'last(.plans[] | select(.state == "PENDING_APPROVAL" and .class == "user")).id'; }
done_as() { # ARGUMENTS of skein migrate
    wait_until 20 sh_on hv1 "skein migrate --key bob.key $1"
    wait_until 20 requested
    sh_on hv1 "skein plan approve $(requested) --key anna.key --passphrase-file pw --yes --wait=90"
}
for vm in web1 web2; do check "a guest runs on hv1" machines guest hv1 $vm; done
check "one is moved" done_as "web1 hv2"
check "a rule is given" wait_until 20 sh_on hv1 "skein rule add --type anti-affinity --should --vms web1,web2 --key bob.key apart"
remembered() {
    on hv1 skein plan list -o json | jq -S '[.plans[] | select(.class == "user") | {id, state}]'
    on hv1 skein rule list -o json | jq -S '[.rules[] | {name, type, vms}]'
    on hv1 skein policy list -o json | jq -S '[.policies[] | {name, digest: .active.digest}]'
    on hv1 skein vm list -o json | jq -S '[.vms[] | {name, host, state}] | sort'
}
shown() { remembered | tee "$WORK/before" | has '"apart"' && [ "$(grep -c '"running"' "$WORK/before")" = 2 ] && on hv1 skein vm list | has "^web1 .*hv2"; }
check "the cluster says so" wait_until 40 shown

# ---- upgraded

upgraded() { sh_on "$1" 'rm ./*.deb' && give "$1" && apt_install "$1"; }
version=$(dpkg -f "$PACKAGES"/bookworm/skein_*.deb Version)
answers() { on "$1" skein status -o json | jq -e --arg v "$version" '.version == $v and .planner != null'; }
runs_new_agent() {
    dpkg-deb --fsys-tarfile "$PACKAGES"/bookworm/skein-agent_*.deb | tar -xO ./usr/sbin/skein-agent |
        sh_on "$1" 'cmp - "/proc/$(systemctl show --value -p MainPID skein-agent)/exe"'
}
check "the root agent of hv2 is not upgraded" is_refused_with "runs as root" upgraded hv2
check "the administrator finishes the separation" sh_on hv2 'eval "$(/usr/lib/skein/single-process | tail -n 1)"'
for host in $HOSTS; do
    check "$host is upgraded" upgraded "$host"
    check "it runs the new program" wait_until 10 runs_new_agent "$host"
    check "its new agent is part of the cluster" wait_until 20 answers "$host"
done
same() { remembered | diff "$WORK/before" -; }
check "all is still there" wait_until 20 same
for host in $HOSTS; do check "the audit of $host is whole" on "$host" skein audit verify; done
check "guests have run on" eval 'beats hv2 web1; beats hv1 web2'

# ---- within the bounds of the shipped unit

# shellcheck disable=SC2016 # the machine's variables
check "the agent is unprivileged" sh_on hv1 'status=/proc/$(systemctl show --value -p MainPID skein-agent)/status
    grep -Eq "^Uid:(.$(id -u skein)){4}$" $status; grep -Eq "^CapBnd:.0+$" $status'
listeners() { on hv1 ss -Hlntup; }
check "only the agent listens on the network" eval 'listeners | has skein-agent && ! listeners | has skein-hostd'
check "its exposure is at most 1.5" on hv1 systemd-analyze security --threshold=15 skein-agent
note "$(on hv1 systemd-analyze security skein-agent | tail -n 1)" "$(on hv1 systemd-analyze security skein-hostd | tail -n 1)"
# shellcheck disable=SC2034 # eval reads it
for unit in skein-hostd skein-agent; do
    before=$(on hv1 systemctl show --value -p MainPID skein-agent)
    check "$unit is killed" on hv1 systemctl kill --signal=KILL $unit
    check "both start again" wait_until 20 eval '[ "$(on hv1 systemctl show --value -p MainPID skein-agent)" != "$before" ] && answers hv1'
done
check "the report's archive reads the recorded load" on hv1 systemctl start skein-report-keep
# A user's own unit starts the agent as root, on the same state.
check "the agent runs as root in one process" sh_on hv3 'systemctl stop skein-agent
    systemd-run --unit own -p Type=notify /usr/sbin/skein-agent -c /etc/skein/agent.conf'
check "with its state" wait_until 20 eval 'answers hv3 && on hv3 skein audit verify && ! on hv3 systemctl is-active skein-hostd'
check "and goes back to the packaged unit" sh_on hv3 'systemctl stop own; systemctl start skein-agent'

all_run() {
    on hv1 skein policy list -o json | tee "$WORK/policies" |
        jq -e --argjson n "$(wc -l <<<"$POLICIES")" '[.policies[] | select(.state == "ok" and .run.outcome != null)] | length >= $n' ||
        { cat "$WORK/policies" && return 1; }
}
for policy in $(comm -13 <(echo "$FORMER") <(echo "$POLICIES")); do
    check "a newer policy is taken into use: $policy" sh_on hv1 "skein policy promote $policy.lua --key anna.key --passphrase-file pw"
done
check "every policy runs" wait_until 30 all_run
check "status is OK" wait_until 30 healthy hv1
check "the doctor finds nothing" clean hv2
check "web1 allows post-copy" on hv2 virsh metadata web1 https://skein.dev/domain/1 --key skein --live --config \
    --set '<vm><postcopy_allowed>yes</postcopy_allowed></vm>'
check "it moves so" done_as "--mode postcopy-after-precopy --bandwidth 2 web1 hv3"
switched() { on hv2 skein audit list | has 'move.postcopy'; }
check "having been switched" wait_until 10 switched
check "and goes on" beats hv3 web1
check "web2's disk goes to its host's own pool" done_as "web2 --storage vda=own"
check "and with it to another host" done_as "--copy-storage web2 hv2"
check "where it goes on" eval 'on hv2 virsh domblklist web2 | has /var/lib/libvirt/images/ && beats hv2 web2'

# ---- a further host, which is the workstation, too

check "hv4 is upgraded" upgraded hv4
alone() { { sh_on hv4 "skein setup --directory dc1 --yes hv4" 2>&1 || :; } | has "already has hosts"; }
check "setup makes no second cluster of it" alone
check "beside a member it joins" prints "hosts    4 up" sh_on hv4 "skein setup --directory dc1 --yes hv1 hv4"
check "by its address in the others' network" on hv4 grep -F '"192.0.2.4:7440"' /etc/skein/agent.conf
