#!/usr/bin/env bash
# A real Nova with fake hypervisors, and agents on the simulated hosts that they stand for: moves are asked of Nova, by the
# one host that has the credential of docs/how-to/openstack.md. Whatever goes wrong, each plan ends, and Nova's own records show
# that nothing was moved twice.
#
# needs: simulated openstack
# duration: 192
# timeout: 2400
# runs: on-change
# covers: agent/io/managers/nova/ deploy/labs/openstack tests/e2e/lib/nova agent/core/managers/ agent/core/node_manager.c
# covers: agent/io/managers/driver agent/io/managers/facts
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/sim.sh
. "$(dirname "$0")/../lib/sim.sh"
# shellcheck source=tests/e2e/lib/nova.sh
. "$(dirname "$0")/../lib/nova.sh"

nightly() { [ "${SKEIN_TEST_FORM-}" = nightly ]; }
PROXY=$WORK/proxy

# ---- the cloud: web and vault on hv1, left on hv2, right and tied on hv3

cloud_of_own --hosts 3
apart=$(group_add apart anti-affinity)
{
    openstack server add web --host hv1 --vcpus 4 &
    openstack server add vault --host hv1 --vcpus 4 &
    openstack server add left --host hv2 --group "$apart" &
    openstack server add right --host hv3 --group "$apart" &
    openstack server add tied --host hv3 --group "$(group_add together affinity)" &
    wait
} >/dev/null
server_action vault '{"lock": {"locked_reason": "audit"}}'
DOMAIN=$(server_says web domain)

add_eager() { # on hv3, of a flavor that allows post-copy
    local image
    image=$(openstack api GET "/servers/$(server_says web uuid)" | jq -r .server.image.id)
    openstack api POST /flavors '{"flavor": {"id": "eager", "name": "eager", "ram": 2048, "vcpus": 1, "disk": 1}}'
    openstack api POST /flavors/eager/os-extra_specs '{"extra_specs": {"skein:postcopy": "true"}}'
    openstack api POST /servers "$(jq -n --arg image "$image" '{server: {name: "eager", host: "hv3", flavorRef: "eager", imageRef: $image, networks: "none"}}')"
    wait_until 60 server_rests eager hv3
}
! nightly || add_eager >/dev/null

# Prints an openrc with a credential of the user skein that has the page's access rules.
narrow_credential() {
    local keystone user token
    keystone=$(openstack status -o json | jq -r .identity) user=$(<"$CLOUD/user")
    local post=(curl --disable --silent --fail --noproxy '*' -H 'Content-Type: application/json' --data @-)
    token=$(jq -n --arg id "$user" --rawfile password "$CLOUD/password" '{auth: {
        identity: {methods: ["password"], password: {user: {$id, $password}}}, scope: {project: {name: "admin", domain: {id: "default"}}}}}' |
        "${post[@]}" --output "$WORK/token" --write-out '%header{x-subject-token}' "$keystone/auth/tokens")
    echo "export OS_AUTH_URL=$keystone"
    awk '/^```/ { on = $0 == "```json"; next } on' "$REPO/docs/how-to/openstack.md" | jq '{application_credential: {name: "narrow", access_rules: .}}' |
        "${post[@]}" -H "X-Auth-Token: $token" "$keystone/users/$user/application_credentials" | jq -r '.application_credential |
            "export OS_APPLICATION_CREDENTIAL_ID=\(.id)", "export OS_APPLICATION_CREDENTIAL_SECRET=\(.secret)"'
}
narrow_credential | as_user sh -c 'umask 077 && cat >"$1"' - "$SIM_FOLDER/hv3.openrc"

mkdir "$PROXY"
python3 "$E2E/lib/nova_proxy.py" "$(openstack status -o json | jq -r .compute)" "$PROXY" &
at_exit kill $!
wait_until 10 test -s "$PROXY/url"
cat >"$SIM_FOLDER/extra.conf" <<END
manager = { kind = "nova"; holders = [ "hv3" ]; credentials = "$SIM_FOLDER/@HOST@.openrc"; url = "$(<"$PROXY/url")"; every_s = 3; };
END
chmod 644 "$SIM_FOLDER/extra.conf"
check "agents come up, of which one has a credential" world_of_cloud --agent-config "$SIM_FOLDER/extra.conf" --speed 5 --evaluate 1 \
    --policies thermal_relief,maintenance_drain
EYE=hv2

# ---- words

named() { skein vm list -o json | jq -e '[.vms[].name] - ["eager"] | sort | ., . == ["left", "right", "tied", "vault", "web"]'; }
host_is() { skein host list -o json | jq -e --arg h "$1" --arg s "$2" '.hosts[] | select(.name == $h) | .state | ., . == $s'; }
nova_got() { grep -E -- "$1" "$PROXY/log"; }
service_is() { compute_service "$1" | jq -e --arg is "$2" '"\(.status) \(.disabled_reason)" | ., test($is)'; }
refused() { prints "$3" fails skein migrate "$1" "$2" $(as operator); } # SERVER HOST WHY
approve() { skein plan approve "$(<"$WORK/plan")" --yes $(as approver); }
ends() { wait_until 60 plan_ended "$(<"$WORK/plan")" && plan_is "$(<"$WORK/plan")" "$1"; }
reported() { prints "$1" skein report "$(<"$WORK/plan")" -o json; }
finds() { skein status -o json | has "$1"; }
finds_no() { skein status -o json >"$WORK/status" && lacks "$1" "$WORK/status"; }

ask_once() { skein migrate "$@" -o json $(as operator) | jq -re .plan >"$WORK/plan"; }
ask() { wait_until 20 ask_once web "$1" && approve; } # HOST: an approved plan for web

# web_had STATES: Nova's records of web since the last call; STATES is a regular expression.
web_had() {
    local all seen
    read -ra all <<<"$(server_migrations web)"
    seen=$(cat "$WORK/seen" 2>/dev/null || echo 0)
    echo "${#all[@]}" >"$WORK/seen"
    echo "new records: ${all[*]:seen}"
    [[ ${all[*]:seen} =~ ^$1$ ]]
}

# web_on HOST: by the world, by Nova and by Placement.
web_on() { guest_on "$DOMAIN" "$1" && server_rests web "$1" && server_booked web "$1"; }
moved_once() { ends SUCCEEDED && web_on "$1" && web_had completed; }
other() { if [ "$(guest_host "$DOMAIN")" = hv1 ]; then echo hv2; else echo hv1; fi; } # of the hosts without a credential

# A move of web lasts until `links 10000`.
links() { sim ctl link hv1 "$1" && sim ctl link hv2 "$1"; }
under_way() { links 1 && ask "$@" && wait_until 30 guest_moves "$DOMAIN"; }

# ---- a hot host

check "servers are known by Nova's names, from several pages" wait_until 30 named
sim ctl heat hv1 95
check "a hot host gets a plan" wait_until 60 plan_waits thermal
check "for the server that is not locked" eval 'skein plan show "$(<"$WORK/plan")" -o json | jq -e "[.body.steps[].actions[].vm] == [\"web\"]"'
to=$(skein plan show "$(<"$WORK/plan")" -o json | jq -r '.body.steps[0].actions[0].to')
check "Nova is not asked before it is approved" lacks '^POST' "$PROXY/log"
check "it is approved" approve
check "Nova moves the server, once, to the planned host" moved_once "$to"
sim ctl heat hv1 auto
audited() { sim skein "$1" audit list --limit 200 -o json | jq -e --arg e "$2" 'any(.entries[]; .record.event == $e)'; }
check "the holder has it in its audit" audited hv3 manager.asked

# ---- Nova's books as refusals, rules and states

check "a locked server is refused, with the reason" refused vault hv2 "locked in Nova (audit)"
check "so is a move against a server group" refused left hv3 "server group apart"
check "and a member of an affinity group" refused tied hv1 "affinity group"
check "which Nova would not move either" eval 'migrate_by_nova tied hv1 && wait_until 20 migrations_are tied error'
compute_set hv1 '{"status": "disabled", "disabled_reason": "bad DIMM"}'
check "a disabled service cordons its host" wait_until 20 host_is hv1 cordoned
both() { skein "$@" hv1 $(as operator) && skein "$@" hv2 $(as operator); }
check "Skein cordons it and another" eval 'both host cordon && wait_until 20 service_is hv2 "^disabled Skein: "'
check "and restores them" eval 'both restore && wait_until 20 service_is hv2 "^enabled"'
check "what somebody else has disabled stays so" service_is hv1 '^disabled bad DIMM$'
compute_set hv1 '{"status": "enabled"}'
check "until they enable it" wait_until 20 host_is hv1 up

# ---- a drain

check "a host is drained" skein drain hv2 --reason "new disks" $(as operator)
check "its service is disabled, with the reason" wait_until 20 service_is hv2 '^disabled Skein: .*new disks'
plans_left() { plan_waits drain && skein plan show "$(<"$WORK/plan")" -o json | jq -e 'any(.body.steps[].actions[]; .vm == "left" and .to == "hv1")'; }
check "the drain's plan keeps the server group apart" wait_until 60 plans_left
check "it is approved and succeeds" eval 'approve && ends SUCCEEDED && server_rests left hv1 && migrations_are left completed'
check "web has moved once at most" web_had '(completed)?'
check "the host is restored" skein restore hv2 $(as operator)
check "and its service enabled" wait_until 20 service_is hv2 '^enabled null$'

# ---- an expired token and a lost answer

to=$(other)
touch "$PROXY/hold"
check "a request is on its way" eval 'ask "$to" && wait_until 30 test -e "$PROXY/held"'
openstack tokens revoke
rm -f "$PROXY/hold" "$PROXY/held"
check "its token ends meanwhile: the server moves once" moved_once "$to"
check "after a 401" nova_got '^POST .*/action 2.87 401$'

to=$(other)
touch "$PROXY/lose"
check "Nova's answer is lost: the server moves once" eval 'ask "$to" && moved_once "$to" && nova_got " lost$"'

# ---- agents that are killed, and an API that is gone

to=$(other) from=$(guest_host "$DOMAIN")
check "a slow move is under way" under_way "$to"
check "its progress is read" wait_until 20 nova_got '^GET .*/migrations/[0-9]+ 2.87 200$'
sim agent kill hv3 "$from"
check "holder and source are killed, and come back" eval 'sim agent start hv3 "$from" && wait_until 60 planner_known'
openstack stop api
check "the API is gone, which is told" wait_until 60 finds MANAGER_SILENT
links 10000
check "the guest arrives meanwhile" wait_until 30 guest_on "$DOMAIN" "$to"
! nightly || sleep 60
openstack start api
check "the API is back: the server has moved once" moved_once "$to"
check "and the finding is gone" wait_until 30 finds_no MANAGER_SILENT

# ---- an abort

to=$(other) from=$(guest_host "$DOMAIN")
check "another is under way" under_way "$to"
check "its plan is cancelled" eval 'skein plan cancel "$(<"$WORK/plan")" --yes $(as operator) && ends CANCELLED'
check "Nova has aborted it" eval 'web_on "$from" && web_had cancelled'

# ---- somebody else is a moment earlier

touch "$PROXY/hold"
check "a request is on its way again" eval 'ask "$to" && wait_until 30 test -e "$PROXY/held"'
migrate_by_nova web hv3
rm -f "$PROXY/hold" "$PROXY/held"
check "Nova answers 409" wait_until 20 nova_got '^POST .*/action 2.87 409$'
busy() { skein vm list -o json | jq -e '.vms[] | select(.name == "web") | any(.blockers[]?; startswith("MANAGER_BUSY"))'; }
check "the other's migration is seen" wait_until 20 busy
links 10000
check "the plan fails" ends FAILED
check "the other's migration alone has taken place" eval 'wait_until 20 web_on hv3 && web_had completed'

# ---- a check that fails after the 202

host_fill hv2
check "a move to a host that is full in Placement fails" eval 'ask hv2 && ends FAILED'
check "with Nova's reason" reported "No valid host was found"
check "the server has stayed" eval 'web_on hv3 && web_had "error( error){0,3}"'
host_unfill

# ---- at night: a request that never arrives, a forced end, the oldest microversion

if nightly; then
    openstack tokens life 30
    openstack tokens revoke
    touch "$PROXY/drop"
    check "a request never arrives, and tokens are short-lived: it is made anew, and the server moves once" \
        eval 'ask hv1 && wait_until 20 nova_got " dropped$" && moved_once hv1'

    links 1
    check "a move with post-copy" eval 'wait_until 20 ask_once eager hv2 --mode postcopy && approve'
    check "that takes too long is forced" wait_until 60 nova_got '^POST .*/migrations/[0-9]+/action 2.87 202$'
    links 10000
    check "and ends" eval 'ends SUCCEEDED && server_rests eager hv2 && migrations_are eager completed'

    echo 2.30 >"$PROXY/newest"
    check "Nova seems to be old" wait_until 30 nova_got '^GET .*/os-services.* 2.30 200$'
    check "a server moves" eval 'ask hv2 && moved_once hv2 && nova_got "^POST .*/action 2.30 202$"'
    check "a group still counts" refused left hv3 "server group apart"
    check "a host is cordoned" eval 'skein host cordon hv1 $(as operator) && wait_until 20 service_is hv1 "^disabled Skein: "'
    check "and restored" eval 'skein restore hv1 $(as operator) && wait_until 20 service_is hv1 "^enabled"'
    compute_set hv3 '{"forced_down": true}'
    check "a service that is down cordons its host" wait_until 20 host_is hv3 cordoned
fi

check "the locked server was never asked for" migrations_are vault
check "no guest is doubled, lost or restarted" all_guests_well
secret=$(sed -n 's/.*_SECRET=//p' "$SIM_FOLDER/hv3.openrc")
check "the secret is in no log and no store" exits 1 grep -rlF -D skip -- "$secret" "$SIM_FOLDER/clusters"
