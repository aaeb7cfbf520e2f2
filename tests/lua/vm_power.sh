# A policy stops and starts only the VMs whose tag names it, and only if a start is safe.
. "$(dirname "$0")/lib.sh"

cat >"$tmp/switch.lua" <<'END'
local P = policy { name = "switch", api = 1, class = "safety" }
function P.trigger(c) return true, "switching" end
function P.objective(c) return { stop = c.vms:where{ tags = { want = "off" } }, start = c.vms:where{ tags = { want = "on" } } } end
return P
END
actions='[.body.steps[].actions[] | .type + " " + .vm + " " + .to] | join(", ")'
refusals='[.body.refused[] | .vm + " " + .code] | join(", ")'
vm() { echo "(.vms[] | select(.name == \"$1\")) += {tags: {want: \"$2\", power_policy: \"switch\"}} + {${3:-}}"; } # NAME WANT [FIELDS]
plans() { # NAME FILTER ACTIONS REFUSALS
    edit hot-host "$1" "$2"
    make "$1" "$tmp/switch.lua" "$tmp/$1.snapshot"
    is "$1" "$actions" "$3"
    is "$1" "$refusals" "$4"
}
stopped='state: "stopped"'
cool='.hosts[0].temperature.cpu_celsius = 50'

plans both "$cool | $(vm web1 off) | $(vm web2 on "$stopped")" "shutdown web1 hv1, start web2 hv1" ""
plans finished "$(vm web1 on) | $(vm web2 off "$stopped")" "" ""
plans untagged "$(vm web1 off 'tags: {want: "off"}')" "" "web1 POLICY"
plans other_policy "$(vm web1 on "$stopped"', tags: {want: "on", power_policy: "other"}')" "" "web1 POLICY"
plans transient "$(vm web1 off 'persistent: false')" "" "web1 POLICY"
plans managed "$(vm web1 off 'manager: "Pacemaker"')" "" "web1 MANAGED"
plans unreachable "$(vm web1 off) | .hosts[0].state = \"offline\"" "" "web1 SOURCE_STATE"
plans cordoned "$cool | $(vm web1 on "$stopped") | .hosts[0].state = \"cordoned\"" "migrate web1 hv3, start web1 hv3" ""
edit hot-host asleep "$cool | $(vm web1 on "$stopped") | .vms |= map(select(.host != \"hv1\" or .name == \"web1\")) |
    .hosts[0] += {state: \"standby\", power: {can_wake: true}}"
make asleep "$tmp/switch.lua" "$tmp/asleep.snapshot"
is asleep '[.body.steps[].actions[] | .type + " " + .host] | join(", ")' "wake hv1"

# The starts of one plan count against each other, and the higher priority wins.
two() { echo "$cool | $(vm web1 on "$stopped, $1") | $(vm web2 on "$stopped, priority: 90, $1")"; }
plans full "$(two 'memory_mib: 8000')" "migrate web1 hv3, start web2 hv1, start web1 hv3" ""
plans local "$(two 'memory_mib: 8000, local_disk_mib: 100')" "start web2 hv1" "web1 MEMORY"
plans rule "$(two 'vcpus: 1') | .rules = [{name: \"apart\", type: \"anti-affinity\", vms: [\"web1\", \"web2\"]}]" \
    "migrate web1 hv3, start web2 hv1, start web1 hv3" ""

# The independent checker requires the tag too.
"$skein" plan verify --snapshot "$tmp/both.snapshot" "$tmp/both.json" >/dev/null || fail "the checker refuses the plan"
[[ $("$skein" plan verify --snapshot "$snapshots/hot-host.json" "$tmp/both.json" 2>&1) == *"allows this VM to be stopped"* ]] ||
    fail "the checker accepts a shutdown without the tag"

sed 's/, class = "safety"//' "$tmp/switch.lua" >"$tmp/optimising.lua"
[[ $("$skein" policy check "$tmp/optimising.lua" 2>&1) == *'requires class = "safety"'* ]] || fail "a policy of another class"
exit $failed
