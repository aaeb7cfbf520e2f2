# What waits for its approval is proposed again while it is as good, and given up when it is not.
. "$(dirname "$0")/lib.sh"
policy=$policies/thermal_relief.lua
web1=11111111-1111-4111-8111-111111111111 db1=33333333-3333-4333-8333-333333333333

waiting() { # NAME POLICY MOVES [FILTER]
    edit hot-host "$1" ".decision_state = {waiting: [{policy: \"$2\", moves: $3}]} | ${4:-.}"
    make "$1" "$policy" "$tmp/$1.snapshot" --param relief_margin=6
    "$skein" plan verify --snapshot "$tmp/$1.snapshot" "$tmp/$1.json" >/dev/null || fail "$1: not verified"
}

moves='[.body.steps[].actions[] | .vm + ">" + .to] | join(" ")'
make fresh "$policy" "$snapshots/hot-host.json" --param relief_margin=6
is fresh "$moves" "web1>hv3"

waiting same thermal_relief "[{vm: \"$web1\", to: \"hv2\"}]"
is same "$moves" "web1>hv2"
is same '.body.steps[0].actions[0].reason' "relieve: hv2 at 57 °C after the move"
waiting other thermal_relief "[{vm: \"$db1\", to: \"hv2\"}]"
is other "$moves" "web1>hv3" # db1 alone would not be enough
waiting whose balance "[{vm: \"$web1\", to: \"hv2\"}]"
is whose "$moves" "web1>hv3"
waiting full thermal_relief "[{vm: \"$web1\", to: \"hv2\"}]" '.hosts[1].temperature.cpu_celsius = 68'
is full "$moves" "web1>hv3"
waiting gone thermal_relief "[{vm: \"$web1\", to: \"hv2\"}]" '.hosts |= map(select(.name != "hv2")) | .vms |= map(select(.host != "hv2"))'
is gone "$moves" "web1>hv3"
waiting moved thermal_relief "[{vm: \"$web1\", to: \"hv1\"}]"
is moved "$moves" "web1>hv3"
waiting calm thermal_relief "[{vm: \"$web1\", to: \"hv2\"}]" '.hosts[0].temperature |= (.cpu_celsius = 50 | .trend_celsius_per_min = 0)'
is calm "$moves" ""
waiting odd thermal_relief '[{vm: 1}, "x", null]'
is odd "$moves" "web1>hv3"

# balance compares a waiting plan with a short search, and searches fully if that one is better.
balance_with() { # NAME VM HOST
    edit uneven "$1" ".decision_state = {waiting: [{policy: \"balance\", moves:
        [{vm: (.vms[] | select(.name == \"$2\").uuid), to: \"$3\"}]}]}"
    make "$1" "$policies/balance.lua" "$tmp/$1.snapshot"
}
make even "$policies/balance.lua" "$snapshots/uneven.json"
balance_with good busy0 hv6
is good "$moves" "busy0>hv6"
balance_with poor vm03 hv6
is poor .body.steps "$(get even .body.steps)"
is poor .body.effort "$(get even .body.effort)"

# A waiting repair is kept only if it repairs a rule that exists now.
repair_with() { # NAME VM
    edit uneven "$1" "[.vms[] | select(.host == \"hv1\").uuid] as \$vms
        | .rules = [{name: \"apart\", type: \"anti-affinity\", must: false, vms: \$vms[:2]}]
        | .decision_state = {waiting: [{policy: \"enforce_rules\", moves: [{vm: \$vms[$2], to: \"hv5\"}]}]}"
    make "$1" "$policies/enforce_rules.lua" "$tmp/$1.snapshot"
}
moved_uuids='[.body.steps[].actions[].uuid] | join(" ")'
on_hv1() { jq -r "[.vms[] | select(.host == \"hv1\").uuid][$1]" "$snapshots/uneven.json"; }
for vm in 0 1; do
    repair_with useful $vm
    is useful "$moved_uuids" "$(on_hv1 $vm)"
done
repair_with useless 2
is useless "$moved_uuids | contains(\"$(on_hv1 2)\")" false
exit $failed
