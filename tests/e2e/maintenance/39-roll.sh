#!/usr/bin/env bash
# A fleet is rolled, on simulated hosts that reboot: under one signature, with N+1, through SIGKILL of planners and of the agents
# whose turn it is. A host that needs nothing is skipped; one that never returns stops the next roll. Then a host empties itself.
# Five hosts and 15 guests; at night ten and 120.
#
# needs: simulated
# duration: 75
# timeout: 2400
# shellcheck disable=SC2046,SC2016 # `as` prints several words on purpose; programs' and jq's own variables
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/sim.sh
. "$(dirname "$0")/../lib/sim.sh"

hosts=5 guests=15
[ "${SKEIN_TEST_FORM-}" = nightly ] || RANDOM=1
[ "${SKEIN_TEST_FORM-}" != nightly ] || hosts=10 guests=120
jq -n --argjson hosts $hosts --argjson guests $guests '{schema: "skein.snapshot/1", cluster: "roll", taken_at: "2026-11-22T01:30:00Z",
    hosts: [range(0; $hosts) | {name: "hv\(.)", state: "up", cpu: {cores: 32, overcommit: 2, model: "EPYC-Milan", usable_models: ["EPYC-Milan"]},
        memory: {total_mib: 49152}, migration_mbps: 25000, storage: [{name: "ceph", shared: true}], networks: ["br"], arch: "x86_64",
        machines: ["q35"], qemu: "7.2.22", libvirt: "9.0.0", power: {wake_seconds: 2}}],
    vms: [range(0; $guests) | {name: "vm\(.)", uuid: "00000000-0000-4000-8000-000000000\(. + 100)", host: "hv\(. % $hosts)", state: "running",
        persistent: true, vcpus: (. % 3 + 1), cpu_used_cores: 0.3, memory_mib: (1024 * (. % 7 % 4 + 1)), memory_used_mib: 512, dirty_mib_s: 2,
        wset_mib: 64, storage: ["ceph"], networks: ["br"], machine: "q35"}]}' >"$SIM_FOLDER/world.json"
cat >"$SIM_FOLDER/extra" <<END
limits = { total = 8; inflow_per_host = 4; outflow_per_host = 4; };
gates = { hooks = "$SIM_FOLDER/hooks"; };
END
chmod 644 "$SIM_FOLDER"/{world.json,extra}

# program NAME: from standard input
program() {
    { echo '#!/bin/sh' && cat; } >"$SIM_FOLDER/hooks/roll/$1"
    chmod 755 "$SIM_FOLDER/hooks/roll/$1"
}
mkdir -p "$SIM_FOLDER/hooks/roll"
chmod -R 755 "$SIM_FOLDER/hooks"
program patch <<END
echo "\$SKEIN_HOST" >>"$SIM_FOLDER/ran"
exec flock -o "$SIM_FOLDER/hooks" sh -c '"\$0" power "\$SKEIN_HOST" off && "\$0" power "\$SKEIN_HOST" on' "$REPO/deploy/sim"
END
program patch.needed <<<'[ "$SKEIN_HOST" != hv2 ] || { echo "up to date"; exit 77; }'
program lose <<<"exec '$REPO/deploy/sim' power \"\$SKEIN_HOST\" off"

check "a cluster comes up" sim_of_own --snapshot "$SIM_FOLDER/world.json" --voters 3 --evaluate 1 --agent-config "$SIM_FOLDER/extra"
EYE=hv2
check "the guests are known" wait_until 60 guests_known $guests
roll() { skein roll show -o json | jq -e ".roll | $1"; }
states() { skein host list -o json | jq -e "[.hosts[] | select(.state != \"up\") | \"\(.name) \(.state)\"] == $1"; }

check "the forecast has every host, and few moves" eval 'skein roll start --dry-run --n-plus 1 -o json |
    jq -e "(.waves | length) == $hosts and .vms == $guests and .moves <= 1.3 * .vms and .blocked == []"'
check "more than the fleet can bear is refused" eval 'fails skein roll start --program patch --n-plus $((hosts - 1)) $(as admin)'
check "an operator signs no roll" eval 'fails skein roll start --program patch $(as operator)'
check "a path is no program" eval 'fails skein roll start --program ../../../bin/sh $(as admin)'
check "the roll starts" skein roll start --program patch --n-plus 1 --settle 1 $(as admin)

# Whatever the roll is doing just then: the planner and the host whose turn it is, by turns.
again() { as_user flock -o "$SIM_FOLDER/hooks" sh -c '"$0" agent kill "$1" && "$0" agent start "$1"' "$REPO/deploy/sim" "$1"; }
kills=0 next=$SECONDS
until roll '.over or .state == "stopped"' >/dev/null 2>&1 || ((SECONDS > 100 * hosts + guests * 5)); do
    turn=$(roll '.hosts[] | select(.stage == "draining" or .stage == "working") | .host' 2>/dev/null | tr -d '"') || turn=""
    if ((SECONDS >= next && kills < 2 * hosts - 6)) && [ -n "$turn" ]; then
        ((kills++ % 2)) || turn=$(planner_now)
        [ -z "$turn" ] || again "$turn" >/dev/null 2>&1 || :
        next=$((SECONDS + 8 + RANDOM % 8))
    fi
    sleep 0.5
done
skein roll show | sed 's/^/# /'
check "it is done, through $kills SIGKILLs" roll '.state == "done"'
check "every host but one has run the program, once" eval 'diff <(sort "$SIM_FOLDER/ran") <(hosts_named | grep -vx hv2 | sort)'
check "that one was skipped, in its own words" roll '.hosts[2] | .stage == "skipped" and .message == "up to date" and .moves == 0'
check "no guest has stopped" all_guests_well
moved=$(skein plan list -o json | jq -r '.plans[].id' | while read -r id; do skein plan show "$id" -o json; done |
    tee "$WORK/plans" | jq -s '[.[].results[] | select(.state == "SUCCEEDED")] | length')
ran=$((guests - guests / hosts))
check "$moved moves for $ran VMs" eval '((moved >= ran && moved * 10 <= ran * 13)) && roll ".moves == $moved"'
check "every plan kept N+1" jq -se 'all(.body.predicted.n_plus.kept == 1)' "$WORK/plans"
check "all hosts are up" wait_until 10 states '[]'
check "its standing order is gone" eval 'skein order list -o json | jq -e ".orders == []"'

# ---- a host that never returns
lost=$(skein roll start --dry-run -o json hv0 hv4 | jq -r '.waves[0].hosts[0]')
check "the next roll stops" eval 'exits 1 skein roll start --program lose --away 8 --wait=200 $(as admin) hv0 hv4'
check "at $lost, and no other host has begun" roll ".state == \"stopped\" and [.hosts[] | select(.stage != \"waiting\") | [.host, .failed]] == [[\"$lost\", true]]"
check "status says so, and what to do" eval 'skein status -o json |
    jq -e ".health[] | select(.code == \"SKEIN_ROLL_STOPPED\") | (.message | contains(\"$lost did not come back\")) and (.remedy | contains(\"resume\"))"'
check "all else is as before" eval 'wait_until 20 states "[\"$lost offline\"]" && all_guests_well'
check "a restore warns of the failed update" prints "the update of $lost has failed" exits 1 skein restore --no-return "$lost" $(as operator)
check "an operator cancels it" skein roll cancel $(as operator)
sim power "$lost" on
check "the host that failed takes no VMs when it is back" wait_until 30 states "[\"$lost draining\"]"
check "and the health says so" wait_until 10 prints "SKEIN_UPDATE_FAILED: the update of $lost" skein status
check "an operator cordons it instead" skein host cordon --yes "$lost" $(as operator)
check "which keeps the finding" prints "SKEIN_UPDATE_FAILED: the update of $lost" skein status
check "its restore is refused" prints "may still be running" exits 1 skein restore --no-return "$lost" $(as operator)
check "unless it is forced" eval 'skein restore --force --no-return "$lost" $(as operator) && wait_until 10 states "[]"'
check "which ends the finding" fails prints SKEIN_UPDATE_FAILED skein status

# ---- a host that is told to shut down
runs_on() { world | jq --arg h "$1" '[.guests[] | select(.host == $h)] | length'; }
check "without a standing order its VMs stay" eval 'sim skein hv2 vacate 2>&1 | cat >"$WORK/said" || :; grep "no standing order" "$WORK/said"'
check "an admin gives one" skein order add --policy-file "$REPO/policies/maintenance_drain.lua" --moves-per-hour 200 $(as admin)
check "hv2 empties itself of $(runs_on hv2)" eval 'sim skein hv2 vacate --timeout 5m && [ "$(runs_on hv2)" = 0 ]'
sim power hv2 off
sim power hv2 on
check "it takes VMs again after its reboot" wait_until 30 states '[]'
cat >"$SIM_FOLDER/own_drain.lua" <<'END'
local P = policy { name = "own_drain", api = 2, goal = "drain", class = "drain", cooldown = "0s" }
function P.sources(c) return c.hosts:where(function(h) return h.state == "draining" and #h.vms > 0 end) end
function P.trigger(c) return #P.sources(c) > 0, "draining" end
return P
END
chmod 644 "$SIM_FOLDER/own_drain.lua"
drain_policy_is() { skein api GET /v1/maintenance | jq -e --arg policy "$1" '.policy == $policy'; }
check "a manual policy takes the drains over" skein policy manual --yes "$SIM_FOLDER/own_drain.lua" $(as admin)
check "and the leader uses it" wait_until 10 drain_policy_is own_drain
check "hv3 still empties itself of $(runs_on hv3)" eval '[ "$(runs_on hv3)" != 0 ] && sim skein hv3 vacate --timeout auto && [ "$(runs_on hv3)" = 0 ]'
check "after which drains need approval again" wait_until 10 drain_policy_is own_drain
check "no guest has stopped" all_guests_well
