#!/usr/bin/env bash
# skein survey on three real libvirt hosts, through ssh's place and with an account there that may only read: what it
# says, that a host which hangs holds up nothing, that nothing changes on the hosts, and that agents see the same.
#
# needs: lab curl
# duration: 60
# covers: agent/survey/ agent/ctl/survey/ planner/core/advice
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/lab.sh
. "$(dirname "$0")/../lib/lab.sh"
# shellcheck source=tests/e2e/lib/guide.sh
. "$(dirname "$0")/../lib/guide.sh"

SKEIN=${SKEIN_BUILD:-$REPO/build}/bin/skein
export SKEIN_LAB=e2e21-$$
web=web-$$ db=db-$$ off=off-$$

# In ssh's place: `ssh OPTIONS HOST COMMAND` becomes that command in the lab's host, as nobody. hv9 hangs, and
# hv1 has another name.
cat >"$WORK/ssh" <<END
#!/usr/bin/env bash
while [[ \$1 == -* ]]; do case \$1 in -[plieo]) shift 2 ;; *) shift ;; esac; done
host=\${1#ssh://}
host=\${host#*@}
shift
case \$host in hv9) exec sleep 60 ;; again) host=hv1 ;; esac
exec env SKEIN_LAB=$SKEIN_LAB "$REPO/deploy/lab" exec "\$host" \
    setpriv --reuid 65534 --regid 65534 --clear-groups sh -c "\$*"
END
chmod +x "$WORK/ssh"

export PATH=$WORK:$PATH

# All that a look could leave behind: files, processes, definitions, states. (libvirtd notes of its own what this machine lacks.)
hosts_now() {
    local host
    for host in hv1 hv2 hv3; do
        lab exec "$host" find /etc /var/lib/libvirt /var/log/libvirt -xdev -type f ! -name libvirtd.log \
            -printf '%p %s %T@ %m %u\n' | sort
        lab exec "$host" ps -e -o pid=,comm= | awk '$2 ~ /libvirtd|qemu|virt|ssh|skein|^nc$/'
        for guest in $(virsh_on "$host" list --all --uuid); do
            virsh_on "$host" domstate "$guest" --reason
            virsh_on "$host" dumpxml "$guest"
        done
    done
}

lab_of_own 3
lab guest add "$web" --host hv1 --memory 64 --tag tier=gold
lab guest add "$db" --host hv2 --memory 64 --disk network
lab guest add "$off" --host hv2 --memory 64
virsh_on hv2 destroy "$off" >/dev/null
# A name that must stay text: markup, quotes, and a turn of the direction of writing.
odd=$'<b>it\'s "odd"\xe2\x80\xae'
lab guest add "odd-$$" --host hv3 --memory 64
virsh_on hv3 destroy "odd-$$" >/dev/null
virsh_on hv3 domrename "odd-$$" "$odd" >/dev/null
virsh_on hv3 start "$odd" >/dev/null
hosts_now >"$WORK/before"

cat >"$WORK/inventory" <<'END'
[hypervisors]
hv[1:3] ansible_user=anna

[others]
hv9
END

check "three hosts of an inventory are looked at" prints "3 hosts, 3 running VMs." "$SKEIN" survey \
    --inventory "$WORK/inventory" --limit hypervisors --timeout 60 --save "$WORK/fleet.json" --page "$WORK/fleet.html"
hosts_now >"$WORK/after"
check "names stay text" grep -qF "&lt;b&gt;it's &quot;odd&quot;?" "$WORK/fleet.html"
check "nothing has changed there" diff "$WORK/before" "$WORK/after"
# shellcheck disable=SC2016 # jq's variables
check "the snapshot has what libvirt and the kernel say" jq -e --arg web "$web" --arg off "$off" '
    (.hosts | map(.name)) == ["hv1", "hv2", "hv3"] and
    all(.hosts[]; .state == "up" and .cpu.cores > 0 and .memory.used_mib > 0 and .pressure.cpu >= 0 and
        .temperature.cpu_celsius > 0 and
        (.libvirt | startswith("9.")) and (.networks | index("lan")) != null and
        (.storage | map(select(.name == "shared" and .shared)) | length) == 1) and
    (.vms[] | select(.name == $web) | .host == "hv1" and .state == "running" and .storage == ["shared"] and
        .tags.tier == "gold" and .cpu_used_cores >= 0) and
    (.vms[] | select(.name == $off) | .state == "stopped")' "$WORK/fleet.json"
check "offline commands take it" prints "3 hosts, 3 running VMs." "$SKEIN" survey --snapshot "$WORK/fleet.json"
check "a policy of one's own is asked, too" prints "The policy maintenance_drain would move nothing: " "$SKEIN" survey \
    --snapshot "$WORK/fleet.json" --policy "$REPO/policies/maintenance_drain.lua"

# Of a host that hangs the reason is said, and the others are seen.
hangs() {
    "$SKEIN" survey hv1 hv9 --timeout 15 >"$WORK/said"
    cat "$WORK/said"
    has '^1 host, 1 running VM' <"$WORK/said" && has '^Not seen: hv9 .no answer within 15 s' <"$WORK/said"
}
check "a host that hangs holds up nothing" hangs
check "the same machine counts once" prints "the same machine as" "$SKEIN" survey hv1 again --timeout 60

# ---- the tutorial
terminal() { (cd "$WORK" && PATH=${SKEIN%/*}:$PATH bash -c "$1"); }
open_pages hosts/21-survey.sh tutorials/survey.md
check "the tutorial surveys the hosts" wait_until 20 prints "3 hosts, 3 running VMs." step "--page fleet.html"
check "and simulates a host failure" step "--fail hv1"
check "and a drain" prints "$web" step "--drain hv1"
check "and tries a policy" prints balance step --policy
check "the whole tutorial was run" all_steps_run

# ---- the same fleet by its agents
lab agent start
agents_see() {
    lab exec hv1 curl -fsS --unix-socket /run/skein/agent.sock http://localhost/v1/snapshot >"$WORK/agents.json"
    jq -e '[.vms[] | select(.state == "running" and .cpu_used_cores != null)] | length == 3' "$WORK/agents.json"
}
check "agents have a snapshot" wait_until 30 agents_see

# Left out: what changes from moment to moment; the agents' own settings; what libvirt tells only those who may write (QEMU's processor
# models, secrets and filters, how fast guests write); links to shared storage and uplinks, which only a host's own agent lists.
# Only an agent reads libvirt's hooks and settings, the owners of files, and the version of a VM's QEMU from its log.
lasting() {
    jq -S '{limits: .limits | del(.plan_actions, .plan_bytes), hosts: .hosts | map(
                del(.observed_at, .net_mbps, .pressure, .cpu.used_cores, .memory.used_mib, .numa[]?.free_mib, .storage[].free_mib, .temperature.trend_celsius_per_min) |
                del(.incarnation, .fixed_defects, .lock_manager, .voter, .failure_domain, .power, .memory.overcommit, .memory.reserved_mib) |
                del(.cpu.features, .cpu.usable_models, .offers, .hooks, .interface_mbps, .zstd_mib_s) |
                .connectivity = [.connectivity[]? | select(keys != ["name", "uplink"])]),
            vms: .vms | map(del(.cpu_used_cores, .cpu_steal_percent, .memory_used_mib, .io_mib_s, .iops, .net_mbps, .pressure) |
                del(.cpu_without, .dirty_mib_s, .qemu, .idle_since, .stopped_at) |
                .needs = [.needs[]? | select(test("^(link|console|confinement|setting|writable|user|group|acl|owner|change)") | not)])}' "$1"
}
advice() {
    jq '.hosts[].fixed_defects = ["emulated-writes"]' "$1" | "$SKEIN" survey --snapshot - -o advice |
        jq -S '{stuck, differences, asleep: .night.hosts | length, hosts: .hosts | map({name, vms, loss, moves: .works.moves, stays: .works.stays})}'
}
alike() {
    "$1" "$WORK/fleet.json" >"$WORK/by-survey"
    "$1" "$WORK/agents.json" | diff "$WORK/by-survey" -
}
check "it is the survey's, but for what only agents know" alike lasting
check "and gives the same advice" alike advice
check "the agents report the speed of their veth interfaces" jq -e 'all(.hosts[]; .interface_mbps == 10000)' "$WORK/agents.json"
check "the agents report their compression speed" jq -e 'all(.hosts[]; .zstd_mib_s > 0)' "$WORK/agents.json"

# ---- days, for a backtest
"$SKEIN" survey --every 2s --to "$WORK/days" --timeout 60 hv1 hv2 >"$WORK/kept" &
recorder=$!
check "snapshots are kept again and again" wait_until 30 eval '(($(wc -l <"$WORK/kept") >= 2))'
kill "$recorder"
check "a backtest takes them" "$SKEIN" policy backtest "$REPO/policies/balance.lua" --trace "$WORK/days"
