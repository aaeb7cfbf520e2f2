#!/usr/bin/env bash
# skein bmc and skein power on simulated hosts, with the real fence_ipmilan and fence_redfish: a pinned certificate, the change to
# three voters, a wake test that is resumed, standby, and the way back.
#
# needs: simulated ipmi_sim ipmitool openssl
# duration: 85
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"
. "$E2E/lib/bmcs.sh"

jq -n '{schema: "skein.snapshot/1", cluster: "power", taken_at: "2026-11-22T23:00:00Z",
    hosts: [range(1; 6) | {name: "hv\(.)", state: "up", cpu: {cores: 16}, memory: {total_mib: 65536},
        power: {wake_seconds: 2, curve_watts: [range(11) | 120 + 10 * .]}}],
    vms: [range(1; 6) | {name: "vm\(.)", uuid: "00000000-0000-4000-8000-00000000000\(.)", host: "hv\(.)", state: "running",
        vcpus: 1, cpu_used_cores: 0.2, memory_mib: 1024}]}' >"$SIM_FOLDER/fleet"
mkdir -m 777 "$SIM_FOLDER/off"
# This replaces only systemctl poweroff. All agents share one directory of devices.
cat >"$SIM_FOLDER/poweroff" <<END
#!/bin/sh
touch "$SIM_FOLDER/off/\$2"
exec "$REPO/deploy/sim" power "\$2" standby
END
cat >"$SIM_FOLDER/agents" <<END
power = { command = "$SIM_FOLDER/poweroff"; };
fence = { directory = "$SIM_FOLDER/devices"; };
END
chmod 755 "$SIM_FOLDER"/{fleet,poweroff,agents}
check "a cluster comes up" sim_of_own --snapshot "$SIM_FOLDER/fleet" --speed 20 --evaluate 1 --agent-config "$SIM_FOLDER/agents"
check "the guests are known" wait_until 60 guests_known 5
leader=$(planner_now)
echo "$leader" >"$WORK/eye"
sleeper=$(hosts_named | grep -vx "$leader" | tail -n 1)
address=127.$(<"$SIM_FOLDER/clusters/${SKEIN_SIM:-test}/net").9.1

for host in "$leader" "$sleeper"; do
    mkdir "$WORK/$host"
    cat >"$WORK/$host/chassis" <<END
#!/bin/sh
case "\$*" in
"get power") if [ -e "$SIM_FOLDER/off/$host" ]; then echo power:0; else echo power:1; fi ;;
"set power 1") rm "$SIM_FOLDER/off/$host"
    SKEIN_SIM_ROOT="$SIM_FOLDER/clusters" SKEIN_SIM="${SKEIN_SIM:-test}" "$REPO/deploy/sim" power $host wake ;;
esac
END
    chmod +x "$WORK/$host/chassis"
done
start_bmc ipmi "$WORK/$leader" "$address" 6230
start_bmc redfish "$WORK/$sleeper" "$address" 8443
bmcs=("$leader=ipmi://$address:6230" "$sleeper=redfish://$address:8443")

bmc() { skein bmc "$@" --local --directory "$SIM_FOLDER/devices"; }
add() { bmc add --yes --user fencer --password-file - "${@:2}" <<<"$1"; }
shows() { skein "${@:2}" -o json | jq -e "$1"; }
fingerprint() { openssl x509 -in "$WORK/$sleeper/tls.crt" -noout -sha256 -fingerprint | cut -d= -f2; }

check "a dry run shows the fingerprint" wait_until 10 prints "$(fingerprint)" add "" --dry-run "${bmcs[1]}"
check "a wrong password is refused" prints "No BMC was stored" exits 1 add wrong "${bmcs[1]}"
check "two hosts cannot share a BMC" prints "same BMC address" exits 1 add x "${bmcs[1]}" "$leader=redfish://$address:8443"
check "the BMCs are added" prints "Stored 2 of 2" add lab-secret "${bmcs[@]}"
new_bmc_certificate "$WORK/$sleeper"
bmc_is_quiet() { # an agent's check may have connected before the certificate changed
    local before
    before=$(grep -c GET "$WORK/$sleeper/log")
    sleep 3
    [ "$(grep -c GET "$WORK/$sleeper/log")" = "$before" ]
}
wait_until 20 bmc_is_quiet
requests=$(grep -c GET "$WORK/$sleeper/log")
check "another certificate is refused" prints "certificate has changed" exits 1 bmc check "$sleeper"
check "also by a repeated skein bmc add" prints "add --new-certificate" exits 1 add lab-secret "${bmcs[1]}"
check "before any password is sent" test "$(grep -c GET "$WORK/$sleeper/log")" = "$requests"
check "the new certificate can be accepted" add lab-secret --new-certificate "${bmcs[1]}"

# The roster of a simulated cluster requires a second user for each plan.
approve_plans() {
    while sleep 1; do
        if plan_waits; then skein plan approve --yes "$(<"$WORK/plan")" $(as approver) || :; fi
    done
}
approve_plans >/dev/null 2>&1 &
at_exit kill $!

check "one of the two hosts stays awake" skein host tag "$leader" standby=never $(as admin)
check "a wrong parameter is refused at once" prints "Mars" exits 1 skein power enable --yes --zone Mars $(as admin)
check "a dry run estimates the saving" shows '.voters == 3 and .saving_watts == 115 and (.enabled | not)' power enable --dry-run
check "and allows for the reserve" prints "no host can enter standby" exits 1 skein power enable --dry-run --param n_plus=4
preview_weekends() { skein power enable --dry-run --zone Asia/Tokyo --from 21:00 --param "windows=sat-sun 00:00-24:00"; }
check "windows are shown with their time zone" prints "during sat-sun 00:00-24:00 (Asia/Tokyo)" preview_weekends
check "an interrupted run has left a host drained" skein drain --wait --reason "wake test for power saving" "$sleeper" $(as admin)
check "the status names the remedy" prints "has not finished" skein power status -o json
check "its VM cannot return" skein vm hold --for 1d --reason backup "vm${sleeper#hv}" $(as admin)
check "one command resumes it" shows ".enabled and .passed == [\"$sleeper\"]" power enable --yes --zone UTC $(as admin)
check "and leaves no return for later" omits "has not finished" skein power status -o json
check "three voters remain" shows '.voters | length == 3' status
check "the BMCs may not fence" shows '.devices == []' fence list
powers_off() { wait_until 20 test -e "$SIM_FOLDER/off/$sleeper" || { skein why night_consolidation && false; }; }
check "the policy powers the host off" powers_off
check "skein why says when that ends" wait_until 30 prints "in standby until the cluster needs it" skein why "$sleeper"
check "the status shows that power saving is on" prints "Power saving is on" skein power status
disables_saving() { shows ".wake == [\"$sleeper\"]" power disable --yes $(as admin) 2>"$WORK/messages" || ! cat "$WORK/messages"; }
check "the opposite command succeeds" disables_saving
check "it does not say that hosts stay in standby" omits "stay there" cat "$WORK/messages"
check "and has woken the host" test ! -e "$SIM_FOLDER/off/$sleeper"
check "five hosts vote again" wait_until 30 shows '.voters | length == 5' status
check "no guest was harmed" all_guests_well
