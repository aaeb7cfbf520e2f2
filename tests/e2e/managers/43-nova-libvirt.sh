#!/usr/bin/env bash
# A real Nova with its libvirt driver, on two real hosts with agents. Whatever goes wrong, each plan ends, nothing is moved
# twice, the guest runs on, and Nova, Placement and both libvirts agree where it is.
#
# needs: lab openstack
# duration: 240
# timeout: 2400
# covers: agent/io/managers/nova agent/core/managers/ deploy/labs/openstack
# shellcheck disable=SC2046,SC2034 # `as` prints several words on purpose; lib/mesh.sh reads PEOPLE
set -eu
export SKEIN_LAB_QEMU_ROOT=1 # Nova's files belong to root
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"
. "$(dirname "$0")/../lib/nova.sh"

nightly() { [ "${SKEIN_TEST_FORM-}" = nightly ]; }
PROXY=$WORK/proxy

# ---- the cloud: web and the locked vault on hv1. hv2 has the credential, and reaches Nova through the proxy.

"$REPO/deploy/install-packages" --profile openstack >&2 # before the lab lays its own /var/cache over the machine's
lab_of_own 2
LAB=${SKEIN_LAB_ROOT:-/var/lib/skein-lab}/$SKEIN_LAB
PEOPLE=$LAB/people
# Only the guest's memory may use the network that this test slows down. The cloud restarts libvirtd.
for n in 1 2; do lab exec hv$n tee -a /etc/libvirt/qemu.conf <<<"migration_host = \"10.78.0.$n\"" >/dev/null; done
cloud_of_own --lab "$SKEIN_LAB"
openstack server add vault --host hv1 >/dev/null &
vault=$!
WEB=$(openstack server add web --host hv1 --wset 32 --dirty 1)
wait "$vault"
server_action vault '{"lock": null}'
DOMAIN=$(server_says web domain)
CONSOLE=$LAB/shared/instances/$WEB/console.log
wait_until 20 grep -q ^beat "$CONSOLE"
read -r _ BOOT _ <"$CONSOLE"

mkdir "$PROXY"
lab exec hv2 setsid --fork python3 "$E2E/lib/nova_proxy.py" "$(openstack status -o json | jq -r .compute)" "$PROXY" >"$PROXY/out" 2>&1
wait_until 10 test -s "$PROXY/url"
lab exec hv2 install -m 600 "$CLOUD/clouds.yaml" /etc/skein/clouds.yaml
cat >"$WORK/agent.extra" <<END
policies = { active = [ "thermal_relief" ]; evaluate_interval_s = 1; };
capacity = { cpu_overcommit = 8.0; };
manager = { kind = "nova"; holders = [ "hv2" ]; credentials = "/etc/skein/clouds.yaml"; url = "$(<"$PROXY/url")"; every_s = 3; };
END
lab agent start --agent-config "$WORK/agent.extra"
at_exit keep_logs
wait_until 20 has_planner hv1

# ---- words

skein() { skein_on hv1 "$@"; }
named() { skein vm list -o json | jq -e '[.vms[].name] | sort | ., . == ["vault", "web"]'; }
nova_got() { grep -E -- "$1" "$PROXY/log"; }
finds() { skein status -o json | has "$1"; }
approve() { skein plan approve "$(<"$WORK/plan")" --yes $(as approver); }
ask() { wait_until 20 asked_for web "$1" hv1 && jq -re .plan "$WORK/asked" >"$WORK/plan" && approve; } # HOST
held() { touch "$PROXY/hold" && ask "$1" && wait_until 30 test -e "$PROXY/held"; }                     # HOST: on its way to Nova
let_go() { rm -f "$PROXY/hold" "$PROXY/held"; }

ends() { # STATE
    local plan
    plan=$(<"$WORK/plan")
    wait_until 60 plan_ended "$plan" hv1 && plan_is "$plan" "$1" hv1 && return
    skein plan show "$plan"
    return 1
}

# Where web is before a move, and where it may go.
look() {
    from=$(server_says web host) to=hv1
    [ "$from" = hv2 ] || to=hv2
    had=$(server_migrations web | wc -w)
}

# web_had STATES: Nova's records since `look`; a regular expression.
web_had() {
    local all
    read -ra all <<<"$(server_migrations web)"
    echo "new records: ${all[*]:had}"
    [[ ${all[*]:had} =~ ^$1$ ]]
}

# The console begins anew on each host. A guest that was started again would beat with another number.
last_beat() { tr -d '\0' <"$CONSOLE" | awk -v boot="$BOOT" '$1 == "beat" && $2 == boot { n = $3 } END { print n + 0 }'; }
beats_beyond() { (($(last_beat) > $1)); }

# web_on HOST STATES: by both libvirts, by Nova and by Placement; and it lives.
web_on() {
    wait_until 10 web_had "$2"
    lab guest list
    guest_is "$DOMAIN" "$1"
    virsh_on "$1" list --persistent --name | has -x "$DOMAIN"
    server_rests web "$1"
    server_booked web "$1"
    wait_until 5 beats_beyond "$(last_beat)"
}

moved_once() { ends SUCCEEDED; web_on "$to" completed; }
stayed() { ends "$1"; web_on "$from" "$2"; } # PLAN'S_STATE RECORDS

# A move lasts for minutes, until `fast`.
slow() { lab link hv2 2mbit --net migration; }
fast() { lab link hv2 up --net migration; }
running() { openstack api GET "/servers/$WEB/migrations" | jq -e '.migrations[] | select(.status == "running") | .id'; }
under_way() { slow && ask "$to" && wait_until 30 guest_is_arriving && wait_until 10 running; }
guest_is_arriving() { virsh_on "$to" domstate "$DOMAIN" | has paused; }

# ---- a hot host

check "servers are known by Nova's names" wait_until 30 named
look
lab heat hv1 92
check "a hot host gets a plan" wait_until 30 plan_waits hv1
check "for the server that is not locked" eval 'skein plan show "$(<"$WORK/plan")" -o json | jq -e "[.body.steps[].actions[].vm] == [\"web\"]"'
check "Nova is not asked before it is approved" lacks '^POST' "$PROXY/log"
check "it is approved" approve
check "Nova moves the server, once" moved_once
lab heat hv1 auto

# ---- an abort. Nova's libvirt driver calls it failed when it has not seen the job's end.

look
check "a slow move is under way" under_way
check "its plan is cancelled" skein plan cancel "$(<"$WORK/plan")" --yes $(as operator)
check "Nova aborts it, and the server stays" stayed CANCELLED '(cancelled|failed)'
fast

# ---- a check that fails after the 202

look
host_fill "$to"
check "a move to a host that is full in Placement is asked for" ask "$to"
check "it fails, and the server stays" stayed FAILED 'error( error){0,3}'
check "with Nova's reason" prints "No valid host was found" skein report "$(<"$WORK/plan")" -o json
host_unfill

# ---- a token that ends, and then an API that is gone

look
if nightly; then
    openstack tokens life 10
    openstack tokens revoke
fi
slow
check "a request is on its way" held "$to"
if nightly; then sleep 11; else openstack tokens revoke; fi
let_go
check "its token has ended meanwhile" wait_until 10 nova_got '^POST .*/action 2.87 401$'
check "it is made with a new one" wait_until 30 guest_is_arriving
openstack stop api
check "the API is gone, which is told" wait_until 40 finds MANAGER_SILENT
fast
check "the guest arrives meanwhile" wait_until 30 guest_is "$DOMAIN" "$to"
! nightly || sleep 60
openstack start api
check "the API is back: the server has moved once" moved_once
! nightly || openstack tokens life 3600

# ---- somebody else is a moment earlier

look
slow
check "a request is on its way again" held "$to"
migrate_by_nova web "$to"
let_go
check "Nova answers 409" wait_until 10 nova_got '^POST .*/action 2.87 409$'
check "the other's migration goes on" wait_until 30 guest_is_arriving
fast
check "the plan ends" wait_until 40 plan_ended "$(<"$WORK/plan")" hv1
check "that migration alone has taken place" web_on "$to" completed

if nightly; then
    look
    check "a slow move is under way, which is aborted in Nova" under_way
    openstack api DELETE "/servers/$WEB/migrations/$(running)"
    check "it is not tried again" stayed FAILED '(cancelled|failed)'

    look
    check "another is under way" under_way
    lab kill hv1 agent
    lab kill hv2 agent
    fast
    check "the guest arrives while both agents are dead" wait_until 30 guest_is "$DOMAIN" "$to"
    lab agent start
    check "they come back: the server has moved once" moved_once

    look
    check "another is under way, whose new copy dies" under_way
    virsh_on "$to" destroy "$DOMAIN" >/dev/null 2>&1 || : # it fails where the migration's own end has removed the domain first
    fast
    check "the second attempt succeeds" ends SUCCEEDED
    check "and Nova has a record of each" web_on "$to" '(error|failed) completed'
fi

check "the locked server was never asked for" migrations_are vault
check "and runs where it was" guest_is "$(server_says vault domain)" hv1
