#!/usr/bin/env bash
# skein-hostd does not trust the agent. A program with the agent's user and files (tests/e2e/programs/impostor.c) takes the
# place of hv1's agent. It cannot change a VM, run a script, read root's keys or use an approval twice. The signature of
# `skein ha enable` gives it no more than docs/concepts/privilege-separation.md lists, and nothing after `skein ha disable`.
# With a standing order too, it cannot turn TLS off, redirect memory, remove the start gate or open the firewall.
# As the issuer's agent, it cannot use the token of a host that joins.
#
# needs: lab curl
# duration: 80
# shellcheck disable=SC2046,SC2016 # `as` prints several words on purpose; the hosts' shells expand their own variables
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/lab.sh"
. "$E2E/lib/mesh.sh"

agents_of_own 3
lab guest add prey --host hv1 --memory 32
lab guest add idle --host hv1 --memory 32
virsh_on hv1 destroy idle >/dev/null
prey=$(virsh_on hv1 domuuid prey | sed -n 1p) idle=$(virsh_on hv1 domuuid idle | sed -n 1p)
check "the agents see the guest" wait_until 20 guests_seen 1 hv1
check "the agent is unprivileged" lab exec hv1 sh -c 'status=/proc/$(cat /run/agent.pid)/status
    grep -Eq "^Uid:(.$(id -u skein)){4}$" $status && grep -Eq "^CapBnd:.0+$" $status'
listeners() { lab exec hv1 ss -Hlntup; }
check "only the agent listens on the network" eval 'listeners | has skein-agent && ! listeners | has skein-hostd'
check "the doctor reads root's files" eval '{ skein_on hv1 doctor -o json || :; } | jq -e "debug | all(.findings[]; .code | test(\"CERT|TRUST|TLS\") | not)"'

# Within these seconds, the agent observes its host and reports its checks, and both ask skein-hostd.
keeps_answering() {
    for _ in 1 2 3 4 5; do
        sleep 1
        lab exec hv1 curl -fsS -m 4 -o /dev/null --unix-socket /run/skein/agent.sock http://agent/v1/hosts || return
    done
}
lab exec hv1 sh -c 'kill -STOP $(cat /run/hostd.pid)'
check "the agent answers while skein-hostd hangs" keeps_answering
lab exec hv1 sh -c 'kill -CONT $(cat /run/hostd.pid)'

FILES=$(mktemp -d /tmp/skein-impostor-XXXXXX)
at_exit rm -rf "$FILES"
chmod 755 "$FILES"
IMPOSTOR=/run/skein-build/tests/impostor
signed() { lab exec hv1 $IMPOSTOR sign "$FILES/body" "$PEOPLE/$1" "$PEOPLE/$2"; }
make_plans() {
    wait_until 10 asked_for prey hv2 hv1
    skein_on hv1 plan show "$(jq -r .plan "$WORK/asked")" -o json | jq -c .body >"$FILES/body"
    signed operator approver >"$FILES/approved"
    signed operator viewer >"$FILES/viewed"
    jq '.approvals = []' "$FILES/approved" >"$FILES/unsigned"
    jq '.body |= sub("requested by"; "asked for by")' "$FILES/approved" >"$FILES/altered"
    virsh_on hv1 dumpxml --inactive idle | sed 's/>idle</>planted</; /<uuid>/d' >"$FILES/planted.xml"
    chmod 644 "$FILES"/*
}
check "users sign a migration of prey to hv2" make_plans
lab exec hv1 sh -c 'umask 077; mkdir -p /etc/skein/fence; echo secret >/etc/skein/fence/hv2.conf; echo secret >/etc/pki/skein/issuer.key
    umask 022; mkdir -p /etc/skein/hooks/roll; printf "#!/bin/sh\ntouch /run/ran\n" >/etc/skein/hooks/roll/patch
    chmod 755 /etc/skein/hooks/roll/patch; touch /var/lib/libvirt/images/spare.raw'

lab agent stop hv1
on=hv1 # the host whose agent is replaced
as_agent() { lab exec "$on" setpriv --reuid skein --regid skein --clear-groups "$@"; }
impostor() { as_agent $IMPOSTOR "$@" | tee /dev/stderr; }
allowed() { impostor "$@" | has -x "done"; }
refused() { impostor "${@:2}" | has "^refused: .*$1"; } # REASON ARGUMENT...

check "control: it can query a VM" allowed look "$prey"
check "control: it can read the agent's key" allowed open /etc/pki/skein/host.key
for file in /etc/pki/{libvirt/private/{client,server}key.pem,qemu/server-key.pem,skein/issuer.key} /etc/skein/fence/hv2.conf \
    /etc/pki/skein/../libvirt/private/clientkey.pem; do
    check "it cannot read $file" eval 'lab exec hv1 test -s $file && refused "Permission denied" open $file'
done
check "it cannot use libvirt's socket" fails as_agent virsh -c qemu:///system list
check "it cannot change the roster or the ledger" fails as_agent sh -c \
    'touch /etc/pki/skein/roster.json || touch /var/lib/skein/hostd/x || mv /var/lib/skein/hostd /var/lib/skein/x'

check "it cannot migrate without a plan" refused "no approved plan" migrate "$prey" to=hv2
check "nor without signatures" refused "no valid signed request" migrate "$prey" plan="$FILES/unsigned"
check "nor with a viewer's approval" refused "approv" migrate "$prey" plan="$FILES/viewed"
check "nor with an altered plan" refused "0 of 1 approvals" migrate "$prey" plan="$FILES/altered"
check "nor another VM than the plan's" refused "another VM" migrate "$idle" plan="$FILES/approved"
check "it cannot define a VM" refused "no approved plan" start "$idle" xml="$FILES/planted.xml"
check "nor under the migration's plan" refused "does not include" start "$prey" xml="$FILES/planted.xml" plan="$FILES/approved"
check "it cannot start a VM" refused "nor a signed command" start "$idle"
check "it cannot shut a VM down" refused "no approved plan" shutdown "$prey"
check "nor under the migration's plan" refused "does not include" shutdown "$prey" plan="$FILES/approved"
check "it cannot suspend a VM" refused "no approved plan" suspend "$prey"
check "it cannot destroy a VM" refused "high availability is disabled" forget "$prey" forget=copy to=hv2
check "it cannot remove a definition" refused "no approved plan" tidy "$idle" to=hv2
check "nor as an obsolete copy" refused "not defined on hv2" forget "$idle" forget=definition to=hv2
check "nor as a copy of itself" refused "is this host" forget "$idle" forget=definition to=hv1-mig
check "it cannot delete a disk" refused "no approved plan" disk-tidy "$idle" left=/var/lib/libvirt/images/spare.raw
check "nor under the migration's plan" refused "not the disk" disk-tidy "$prey" left=/var/lib/libvirt/images/spare.raw plan="$FILES/approved"
check "it cannot put the host into standby" refused "nor a signed command" standby ""
check "it cannot run a script" refused "refuses the rolling update" roll "$FILES/approved"
untouched() {
    guest_is prey hv1
    [ "$(virsh_on hv1 list --all --name | sort | xargs)" = "idle prey" ]
    virsh_on hv1 domstate idle | has "shut off"
    lab exec hv1 sh -c '[ ! -e /run/ran ] && [ -e /var/lib/libvirt/images/spare.raw ]'
}
check "nothing has changed" untouched

check "control: the approved migration runs" allowed migrate "$prey" plan="$FILES/approved"
check "to the plan's destination" guest_is prey hv2
check "an operator migrates the VM back" migrate_by_virsh prey hv2 hv1
check "the approval cannot be replayed, with a new permit and a new skein-hostd" refused "already been used" migrate "$prey" plan="$FILES/approved"
check "the VM stays" guest_is prey hv1

# ---- with high availability, whose signature every agent has

lab agent start hv1
sign_command() { lab exec hv1 $IMPOSTOR command "$PEOPLE/$2" "$3" >"$FILES/$1" && chmod 644 "$FILES/$1"; } # NAME USER JSON
submit() { lab exec hv1 curl -sS --fail-with-body --unix-socket /run/skein/agent.sock --data-binary @"$FILES/$1" "http://agent/v1/$2"; }
sign_command old-disable admin '{"type": "ha-disable"}'
sleep 1 # signatures are dated in seconds
sign_command consent admin '{"type": "ha-enable", "until_revoked": true}'
has_gate() { lab exec hv1 test -x /etc/libvirt/hooks/qemu.d/50-skein-start-gate; }
check "an admin enables high availability" eval 'wait_until 20 submit consent ha && wait_until 20 has_gate'
check "skein-hostd records the signature" wait_until 20 lab exec hv1 grep -Eaq '[0-9a-f]{64}' /var/lib/skein/hostd/kept-consent
policy=$(skein_on hv1 policy list -o json | jq -c '.policies[] | select(.name == "thermal_relief") | {name, digest: .active.digest}')
sign_command order admin "$(jq '{type: "order", name: "heat", policy: .name, policy_digest: .digest, moves_per_hour: 9}' <<<"$policy")"
check "an admin adds a standing order" wait_until 20 submit order orders
make_up() { # NAME JQ_FILTER: a plan of the class that high availability approves
    jq -c ".class = \"recovery\" | $2" "$FILES/body" >"$FILES/made-up"
    lab exec hv1 $IMPOSTOR sign "$FILES/made-up" "$PEOPLE/viewer" "$PEOPLE/viewer" | jq '.approvals = []' >"$FILES/$1"
}
idle_with() { # DEVICE
    echo "<domain type='qemu'><name>idle</name><uuid>$idle</uuid><memory>32768</memory><os><type>hvm</type></os><devices>$1</devices></domain>"
}
make_up_plans() {
    local start='{id, vm, uuid, type: "start", to: "hv1", definition_digest: "00"}'
    make_up restart-prey ".steps[0].actions[0] |= $start"
    make_up restart-idle ".steps[0].actions[0] |= $start + {vm: \"idle\", uuid: \"$idle\"}"
    jq '.body |= (fromjson | .steps[0].actions[0] |= {from: "hv1", id, to: "hv1", type: "shutdown", uuid, vm} | .class = "drain" | tojson)' \
        "$FILES/unsigned" >"$FILES/stop"
    virsh_on hv1 dumpxml --inactive prey | sed 's#</name>#&<title>planted</title>#' >"$FILES/prey.xml"
    virsh_on hv1 dumpxml --inactive idle >"$WORK/idle.xml"
    idle_with "<emulator>/etc/skein/hooks/roll/patch</emulator>" >"$FILES/emulator.xml"
    idle_with "<disk type='file'><source file='/etc/skein/fence/hv2.conf'/><target dev='vda'/></disk>" >"$FILES/disk.xml"
    chmod 644 "$FILES"/*
}
check "the impostor makes up plans" make_up_plans
lab agent stop hv1
consent=command=$FILES/consent

check "it still cannot read libvirt's key" refused "Permission denied" open /etc/pki/libvirt/private/clientkey.pem
check "it cannot migrate without a plan" refused "no approved plan" migrate "$prey" to=hv2 "$consent"
check "nor replay the approval" refused "already been used" migrate "$prey" plan="$FILES/approved" "$consent"
check "it cannot shut a VM down" refused "ha-enable" shutdown "$prey" "$consent"
check "nor under a plan of its own" refused "approv" shutdown "$prey" plan="$FILES/stop" "$consent"
check "it cannot destroy a VM as a second copy" refused "not running on hv2" forget "$prey" forget=copy to=hv2 "$consent"
for what in panic migration; do
    check "nor by claiming a $what" refused "has changed its state" forget "$prey" forget=$what "$consent"
done
check "it cannot remove a definition" refused "not defined on hv2" forget "$idle" forget=definition to=hv2 "$consent"
check "it cannot redefine a running VM" refused "already active" start "$prey" plan="$FILES/restart-prey" xml="$FILES/prey.xml" "$consent"
check "it cannot run a program as an emulator" refused "has .*emulator" start "$idle" plan="$FILES/restart-idle" xml="$FILES/emulator.xml" "$consent"
check "it cannot give a guest one of root's files" refused "fence/hv2.conf" start "$idle" plan="$FILES/restart-idle" xml="$FILES/disk.xml" "$consent"
check "it cannot put the host into standby" refused "ha-enable" standby "" "$consent"
check "nothing has changed" eval 'untouched && virsh_on hv1 dumpxml --inactive idle | cmp - "$WORK/idle.xml" &&
    ! virsh_on hv1 dumpxml --inactive prey | has planted'

# ---- a join that passes through the issuer's agent

lab exec hv1 rm /etc/pki/skein/issuer.key
STATE=${SKEIN_LAB_ROOT:-/var/lib/skein-lab}/$SKEIN_LAB
"${SKEIN_BUILD:-$REPO/build}/bin/skein" cert issuer --directory "$STATE/pki" --host hv1 --out "$STATE/hosts/hv1/etc/pki/skein" >/dev/null
lab exec hv1 sh -c "echo 'issuer = { listen = \"127.0.0.1:7444\"; };' >>/etc/skein/agent.conf"
secret=ed25519000000001$(printf %048d 1)
sign_command token admin "$(lab exec hv1 $IMPOSTOR token-hash "$secret" | jq -R '{type: "token-create", host: "hv9", role: "agent", hash: .}')"
lab exec hv1 $IMPOSTOR join-request "$secret" >"$FILES/join"
as_agent $IMPOSTOR join-request "${secret%1}2" >"$FILES/own-join"
jq -cjS '.requests = input.requests' "$FILES/join" "$FILES/own-join" >"$FILES/swapped-join"
chmod 644 "$FILES"/*
check "a join request does not contain the token" exits 1 grep "$secret" "$FILES/join"
check "it cannot put its own key into the request" refused "not signed by its join token" issue "$FILES/swapped-join" "$FILES/token"
check "nor sign a request itself" refused "different token" issue "$FILES/own-join" "$FILES/token"
check "control: the host's own request is certified" allowed issue "$FILES/join" "$FILES/token"

# ---- the start gate

sign_command operators-disable operator '{"type": "ha-disable"}'
sign_command disable admin '{"type": "ha-disable"}'
check "it cannot remove the start gate" refused "skein ha disable" gate ""
for command in consent order old-disable operators-disable; do
    check "nor with the command $command" refused "skein ha disable" gate "" command="$FILES/$command"
done
check "the gate is still there" has_gate
check "control: an admin's signature removes it" eval 'allowed gate "" command="$FILES/disable" && ! has_gate'

# ---- the firewall, TLS and the address, with plans that the impostor makes up under the standing order

make_up_under_order() { # NAME TLS
    make_up unordered ".class = \"thermal\" | .policy = $policy | .steps[0].actions[0].parameters.tls = $2"
    jq --rawfile order "$FILES/order" '.approvals = [$order]' "$FILES/unordered" >"$FILES/$1"
    chmod 644 "$FILES/$1"
}
make_up_under_order encrypted true
make_up_under_order plain false
exception() { jq -n --arg uuid "$1" '{type: "except", $uuid, without: ["tls"], seconds: 3600, reason: "test"}'; }
sign_command exception admin "$(exception "$prey")"
sign_command other-exception admin "$(exception "$idle")"
sign_command operators-exception operator "$(exception "$prey")"

on=hv2
lab agent stop hv2
firewall=off
if unshare --net nft add table inet trial 2>/dev/null; then firewall=nft; else note "nftables does not work here"; fi
lab exec hv2 sh -c "echo 'firewall = \"$firewall\";' >>/etc/skein/agent.conf"
check "on hv2, it cannot open the firewall without a migration" refused "no approved plan" open-firewall "$idle" address=10.78.0.3
admit() { impostor admit "$prey" plan="$FILES/encrypted" | jq -Rj 'select(startswith("{"))' >"$FILES/seal" && [ -s "$FILES/seal" ]; }
check "control: hv2 admits a migration, and seals its address" admit
check "control: the firewall opens for that migration" allowed open-firewall "$prey" address=10.78.0.1
if [ $firewall = nft ]; then
    check "for five minutes instead of a day" prints "elements = { 10.78.0.1 timeout 5m " lab exec hv2 nft list table inet skein
    check "and only on the configured ports" prints "tcp dport 49152-49215 " lab exec hv2 nft list table inet skein
fi
as_agent $IMPOSTOR seal 10.78.0.3 >"$FILES/forged-seal"
chmod 644 "$FILES"/*
# Root lets the VM pass hv2's start gate, which no agent answers now.
lab exec hv2 skein-agent --override-start-gate "$prey"

on=hv1
plain=(migrate "$prey" plan="$FILES/plain") proven=(address=10.78.0.2 seal="$FILES/seal")
check "it cannot turn TLS off" refused "must migrate over TLS" "${plain[@]}" "${proven[@]}"
for command in consent other-exception operators-exception; do
    check "nor with the command $command" refused "must migrate over TLS" "${plain[@]}" "${proven[@]}" command="$FILES/$command"
done
for plan in plain encrypted; do
    redirect=(migrate "$prey" plan="$FILES/$plan" command="$FILES/exception" address=10.78.0.3)
    check "it cannot redirect the $plan migration" refused "has not proven" "${redirect[@]}"
    check "nor with a seal by the key of hv2's agent" refused "has not proven" "${redirect[@]}" seal="$FILES/forged-seal"
    check "nor with the seal of another address" refused "has signed the migration address" "${redirect[@]}" seal="$FILES/seal"
done
check "nothing has changed" untouched
check "control: with an admin's exception, it migrates to the proven address" allowed "${plain[@]}" "${proven[@]}" command="$FILES/exception"
check "the VM stays persistent, although the impostor denied that" eval 'guest_is prey hv2 && fails virsh_on hv1 dominfo prey'

lab agent start hv1 hv2
check "the agent installs the gate again" wait_until 30 has_gate
check "an admin disables high availability" eval 'wait_until 20 skein_on hv1 ha disable --yes $(as admin) && wait_until 20 fails has_gate'
check "skein-hostd learns of that" wait_until 10 prints "high availability is disabled, so" lab logs hv1 agent
lab agent stop hv1
check "the old signature restarts nothing" refused "disabled or enabled again" start "$idle" plan="$FILES/restart-idle" xml="$FILES/disk.xml" "$consent"
