#!/usr/bin/env bash
# Migrations through the oVirt API, with real agents on simulated hosts and a substitute engine (lib/ovirt). After each
# fault the plan reaches a final state, and the engine's log shows that no migration was requested twice.
#
# needs: simulated curl openssl python3
# duration: 57
# timeout: 1800
# runs: on-change
# covers: agent/io/managers/ovirt/ tests/e2e/lib/ovirt/ agent/core/managers/ agent/core/node_manager.c
# covers: agent/io/managers/driver agent/io/managers/facts
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/sim.sh
. "$(dirname "$0")/../lib/sim.sh"

nightly() { [ "${SKEIN_TEST_FORM-}" = nightly ]; }
ENGINE=$WORK/engine USERNAME=skein@internal PASSWORD='p&ss w=rd%41'

# ---- the engine: web and the pinned vault on hv1; left on hv2 and right on hv3, which must stay apart

mkdir "$ENGINE"
jq -n '{schema: "skein.snapshot/1", taken_at: (now | todate),
    hosts: [range(1; 4) | {name: "hv\(.)", state: "up", cpu: {cores: 16}, memory: {total_mib: 65536}}],
    vms: [["web", 1, 4], ["vault", 1, 4], ["left", 2, 1], ["right", 3, 1]] | to_entries | map(.value as [$name, $host, $vcpus] |
        {$name, uuid: "00000000-0000-4000-8000-00000000000\(.key + 1)", host: "hv\($host)", $vcpus, memory_mib: 2048,
         cpu_used_cores: ($vcpus / 2), state: "running", manager: "oVirt"})}' >"$ENGINE/snapshot.json"
jq -n --arg username "$USERNAME" --arg password "$PASSWORD" '{$username, $password, pinned: ["vault"], apart: {pair: ["left", "right"]}}' \
    >"$ENGINE/settings.json"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=engine -addext subjectAltName=IP:127.0.0.1 \
    -keyout "$ENGINE/server.key" -out "$ENGINE/server.pem" 2>/dev/null
python3 -B "$E2E/lib/ovirt/server.py" "$ENGINE" "$SIM_FOLDER/clusters/${SKEIN_SIM:-test}/world.sock" &
at_exit kill $!
wait_until 20 test -s "$ENGINE/port"
PORT=$(<"$ENGINE/port")

request() { curl --disable --silent --show-error --fail --noproxy '*' --cacert "$ENGINE/server.pem" "${@:2}" "https://127.0.0.1:$PORT$1"; }
fault() { request "/fault/$1" -X POST >/dev/null; }
api() { request "/ovirt-engine/api$1" --user "$USERNAME:$PASSWORD" -H 'Accept: application/json' "${@:2}"; }
engine_host() { api "/hosts?search=name%3D$1" | jq -re ".host[0] | $2"; } # HOST FILTER
engine_got() { grep -E -- "$1" "$ENGINE/log"; }

fence() {
    no_proxy='*' /usr/sbin/fence_rhevm --ip 127.0.0.1 --ipport "$PORT" --ssl-insecure --username "$USERNAME" --password "$PASSWORD" \
        --shell-timeout 30 --disable-http-filter "$@"
}
check "fence_rhevm, an independent client, lists the engine's VMs" prints vault fence --action list
check "fence_rhevm finds a VM and reads its status" prints "Status: ON" fence --action status --plug web

# ---- the agents: only hv3 has the credentials

set_password() { printf 'username = %s\npassword = %s\n' "$USERNAME" "$1" | as_user sh -c 'umask 077 && cat >"$1.new" && mv "$1.new" "$1"' - "$SIM_FOLDER/hv3.conf"; }
set_password mistyped
cat >"$WORK/extra.conf" <<END
manager = { kind = "ovirt"; holders = [ "hv3" ]; credentials = "$SIM_FOLDER/@HOST@.conf"; every_s = 2;
            url = "https://127.0.0.1:$PORT/ovirt-engine/api"; ca = "$SIM_FOLDER/server.pem"; };
END
install -m 644 "$WORK/extra.conf" "$ENGINE/server.pem" "$ENGINE/snapshot.json" "$SIM_FOLDER"
check "the agents start" sim_of_own --snapshot "$SIM_FOLDER/snapshot.json" --agent-config "$SIM_FOLDER/extra.conf" --speed 5 --evaluate 1 \
    --policies thermal_relief,maintenance_drain
EYE=hv2

plan() { cat "$WORK/plan"; }
approve() { skein plan approve "$(plan)" --yes $(as approver); }
ends() { wait_until 60 plan_ended "$(plan)" && plan_is "$(plan)" "$1"; }
reported() { prints "$1" skein report "$(plan)" -o json; }
finds() { skein status -o json | has "$1"; }
finds_no() { skein status -o json >"$WORK/status" && lacks "$1" "$WORK/status"; }
host_is() { skein host list -o json | jq -e --arg h "$1" --arg s "$2" '.hosts[] | select(.name == $h) | .state | ., . == $s'; }
refused() { prints "$3" fails skein migrate "$1" "$2" $(as operator); } # VM HOST REASON
is_free() { skein vm list -o json | jq -e --arg vm "$1" '[.vms[] | select(.name == $vm)] | length == 1 and (.[0].blockers | length) == 0'; }
other() { if [ "$(guest_host web)" = hv1 ]; then echo hv2; else echo hv1; fi; }
ask_once() { skein migrate web "$1" -o json $(as operator) | jq -re .plan >"$WORK/plan"; }
ask() { wait_until 20 ask_once "$1" && approve; }

# responses_were STATUSES: of the migration requests since the last call; STATUSES is a regular expression.
responses_were() {
    local all seen
    mapfile -t all < <(awk '$2 ~ /\/migrate$/ { print $4 }' "$ENGINE/log")
    seen=$(cat "$WORK/seen" 2>/dev/null || echo 0)
    echo "${#all[@]}" >"$WORK/seen"
    echo "responses: ${all[*]:seen}"
    [[ ${all[*]:seen} =~ ^$1$ ]]
}

# web_on HOST: according to the hypervisors and to the engine.
web_on() {
    guest_on web "$1"
    api '/vms?search=name%3Dweb' | jq -e --arg host "$(engine_host "$1" .id)" '.vm[0] | .status == "up" and .host.id == $host'
}
moved() { ends SUCCEEDED && responses_were "$2" && wait_until 5 web_on "$1"; } # HOST STATUSES

# A migration of web lasts until `links 10000`.
links() { sim ctl link hv1 "$1" && sim ctl link hv2 "$1"; }
under_way() { links 1 && ask "$1" && wait_until 30 guest_moves web; }

# ---- a wrong password

check "a wrong password is reported" wait_until 30 finds "rejected the login"
check "the wrong password was sent only once" test "$(engine_got '/token .* 400$' | wc -l)" = 1
set_password "$PASSWORD"
check "the corrected password works without a restart" wait_until 30 is_free web

# ---- a hot host

sim ctl heat hv1 95
check "a hot host gets a plan" wait_until 60 plan_waits thermal
check "the plan moves the VM that is not pinned" eval 'skein plan show "$(plan)" -o json | jq -e "[.body.steps[].actions[].vm] == [\"web\"]"'
to=$(skein plan show "$(plan)" -o json | jq -r '.body.steps[0].actions[0].to')
check "nothing is requested before the approval" responses_were ''
check "the plan is approved" approve
check "the engine migrates the VM to the planned host" moved "$to" 200
sim ctl heat hv1 auto

check "a pinned VM is refused" wait_until 20 refused vault hv2 pinned
check "a migration against an affinity group is refused" wait_until 20 refused left hv3 "affinity group pair"

# ---- faults around the request

to=$(other)
fault expire
check "expired token: the request is sent with a new token" eval 'ask "$to" && moved "$to" "401 200"'

to=$(other)
fault lose
check "lost response: the request is not repeated" eval 'ask "$to" && moved "$to" lost'

to=$(other) from=$(guest_host web)
fault lock/web
check "409: the plan fails, and the VM stays" eval 'ask "$to" && ends FAILED && responses_were 409 && web_on "$from"'
check "409: the report has the engine's reason" reported "disks are locked"

sim ctl fate web fail
check "failure after acceptance: a second attempt with a new permit succeeds" eval 'ask "$to" && moved "$to" "200 200"'
check "failure after acceptance: the audit log has the engine's reason" prints "oVirt: Migration failed due to an Error" \
    sim skein hv3 audit list --limit 200 -o json

# ---- progress and cancellation

to=$(other) from=$(guest_host web)
check "a slow migration is running" under_way "$to"
check "its progress is read" wait_until 20 engine_got '^GET .*/statistics .* 200$'
check "the plan is cancelled" eval 'skein plan cancel "$(plan)" --yes $(as operator) && ends CANCELLED'
check "the engine cancelled the migration, and the VM stayed" eval 'responses_were 200 && web_on "$from"'

# ---- an engine that is away, and restarts without its sessions and commands

check "another slow migration is running" under_way "$to"
fault stop
check "engine away: the outage is reported" wait_until 60 finds MANAGER_SILENT
if nightly; then
    sim agent kill hv3 "$from"
    check "engine away: the holder and the source restart" eval 'sim agent start hv3 "$from" && wait_until 60 planner_known'
fi
links 10000
check "engine away: the guest arrives" wait_until 30 guest_on web "$to"
! nightly || sleep 60
check "engine away: the plan waits" fails plan_ended "$(plan)"
fault start
check "engine back: the plan succeeds with one request" moved "$to" 200
check "engine back: the finding is gone" wait_until 30 finds_no MANAGER_SILENT

if nightly; then
    to=$(other)
    check "a plan waits for approval" wait_until 20 ask_once "$to"
    fault stop
    check "engine away: the plan is approved" eval 'wait_until 60 finds MANAGER_SILENT && approve'
    sleep 60
    fault start
    check "engine back: the waiting plan succeeds with one request" moved "$to" 200
fi

# ---- a drain and maintenance mode

check "a host is drained" skein drain hv2 --reason "new disks" $(as operator)
check "the drain's plan is approved and succeeds" eval 'wait_until 60 plan_waits drain && approve && ends SUCCEEDED'
check "the drain respects the affinity group" guest_on left hv1
check "a drain does not start the engine's own evacuation" lacks /deactivate "$ENGINE/log"
check "the host enters maintenance mode" wait_until 20 skein host maintenance hv2 --reason "new disks" $(as operator)
check "the engine already shows the mode and the reason" engine_host hv2 \
    '.status == "maintenance" and (.status_detail | test("^Skein: maintenance.*new disks"))'
check "the host is restored" skein restore hv2 $(as operator)
check "the engine activates the host" wait_until 30 engine_host hv2 '.status == "up"'
api "/hosts/$(engine_host hv2 .id)/deactivate" -H 'Content-Type: application/json' --data '{"reason": "bad DIMM"}' >/dev/null
check "a host that an administrator deactivates is cordoned" wait_until 30 host_is hv2 cordoned

repeated_permits() { awk '$2 ~ /\/migrate$/ && $4 != 401 { print $3 }' "$ENGINE/log" | sort | uniq -d; }
check "no permit was used for two requests" test -z "$(repeated_permits)"
check "no guest was duplicated, lost or restarted" all_guests_well
check "the password is in no log or database" exits 1 grep -rlF -D skip -- "$PASSWORD" "$SIM_FOLDER/clusters"
