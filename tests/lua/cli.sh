# The commands' own manners: exit status, one line that names the place.
. "$(dirname "$0")/lib.sh"
hot=$snapshots/hot-host.json thermal=$policies/thermal_relief.lua

# says STATUS PART COMMAND...
says() {
    local want=$1 part=$2 out status
    shift 2
    out=$("$skein" "$@" 2>&1)
    status=$?
    [ $status -eq "$want" ] || fail "skein $*: status $status, wanted $want"
    grep -qF -- "$part" <<<"$out" || fail "skein $*: '$out' lacks '$part'"
}

says 0 "Examples:" plan make --help
says 0 "Examples:" plan verify --help
says 0 "plan " plan make --snapshot "$hot" --policy "$policies/night_consolidation.lua" --at "2026-12-24 23:00 Europe/Berlin" \
    --param "days=Monday - Fri" --param last_start=90min --param cpu_target=80%
truncate -s 3G "$tmp/huge.json"
says 1 "larger than" plan make --mode balance --snapshot "$tmp/huge.json"
"$skein" init --cluster dc1 --directory "$tmp/id" >/dev/null
says 1 "huge.json:1: the line is longer than 96 MiB" audit verify --roots "$tmp/id" "$tmp/huge.json"
says 1 "is larger than 1 MiB" status --url https://127.0.0.1:1 --tls-{ca,cert,key}="$tmp/huge.json"
echo "<domain$(printf ' a%d=">"' {1..257})/>" >"$tmp/wide.xml"
says 1 "more than 256 attributes" place --snapshot "$hot" --xml "$tmp/wide.xml"
echo '[{"name": "change", "ticket": "CHG\\d+"}]' >"$tmp/gates.json"
says 1 "write [0-9]" roster set --directory "$tmp/id" --gates "$tmp/gates.json"
sed -n '/^\[{"name": "production"/,/}]$/p' "$src/docs/reference/file-formats.md" >"$tmp/gates.json"
says 0 "" roster set --directory "$tmp/id" --gates "$tmp/gates.json" # the example of the manual
head -c 5000000 /dev/zero | tr '\0' , >"$tmp/huge.json"
says 1 "more than 4000000 JSON values" plan verify --snapshot "$hot" "$tmp/huge.json"
says 1 "more than 4000000 JSON values" plan make --snapshot "$hot" --mode balance --add-host "$tmp/huge.json"
says 2 "standard input: larger than 1 MiB" place --terraform <"$tmp/huge.json"
says 1 "only one argument" plan verify --snapshot - - <"$hot"
says 1 "give the policy's file" policy test - <"$thermal"
"$skein" plan make --snapshot "$hot" --policy "$thermal" -o json >"$tmp/piped.json"
says 0 "hv1" plan explain - <"$tmp/piped.json"
# "-" as an output file is standard output, and the command's other output goes to standard error.
"$skein" survey --snapshot - --save - <"$hot" 2>"$tmp/rest" | cmp -s - "$hot" && [ -s "$tmp/rest" ] || fail "survey --save -"
"$skein" survey --snapshot "$hot" --page - 2>/dev/null | sed -n '1p;$p' | tr -d '\n' | grep -qix '<!doctype html>.*</html>' ||
    fail "survey --page -"
"$skein" plan make --snapshot "$hot" --mode balance --save-snapshot - 2>/dev/null | cmp -s - "$hot" || fail "--save-snapshot -"
ln -s target.json "$tmp/link.json"
says 0 "" plan make --snapshot "$hot" --mode balance --save-snapshot "$tmp/link.json"
[ -L "$tmp/link.json" ] && cmp -s "$tmp/target.json" "$hot" || fail "--save-snapshot has replaced a symbolic link"
says 2 "--page and --save cannot both write to standard output" survey --snapshot "$hot" --save - --page -
says 2 "--page and -o cannot both write to standard output" survey --snapshot "$hot" -o json --page -
says 2 '--directory cannot be "-"' init --cluster dc1 --directory -
# Ansible must not get an inventory that is beyond a limit.
mkdir "$tmp/mock"
printf '#!/bin/sh\ntouch "%s"\n' "$tmp/asked" >"$tmp/mock/ansible-inventory"
chmod +x "$tmp/mock/ansible-inventory"
printf 'a: %100s' '' | sed 's/ /[/2g' >"$tmp/deep.yml"
PATH=$tmp/mock:$PATH says 1 "nested more than 32 levels" survey --inventory "$tmp/deep.yml"
printf '%100s' '' | tr ' ' '[' >"$tmp/deep.json"
PATH=$tmp/mock:$PATH says 1 "nested more than 32 levels" survey --inventory "$tmp/deep.json"
[ ! -e "$tmp/asked" ] || fail "ansible-inventory was started for an oversized inventory"
cat >"$tmp/typed.lua" <<'END'
local P = policy { name = "typed", api = 1, params = { s = { type = "string", default = "" },
    n = { type = "number", default = 0 }, b = { type = "boolean", default = false } } }
function P.trigger(c) return true, ("<%s %s %s>"):format(c.params.s, c.params.n + 1, c.params.b) end
END
says 0 "<1.10 2.5 true>" policy eval --snapshot "$hot" "$tmp/typed.lua" --param s=1.10 --param n=1.50 --param b=Yes
says 0 "<true 1 false>" plan make --snapshot "$hot" --policy "$tmp/typed.lua" --param s=7 --param s=true
says 0 "<1.10 1 false>" policy eval --snapshot "$hot" "$tmp/typed.lua" --param 's="1.10"'
says 0 "Examples:" policy --help
ldd "$skein" | grep -q libasan || (ulimit -v 2000000 && says 0 ": ok:" policy check "$thermal") || exit 1
says 2 "--snapshot is missing" plan make --policy "$thermal"
says 2 "--policy is missing" plan make --snapshot "$hot"
says 2 "unknown option --sead" plan make --sead 1
says 2 "not a time" plan make --snapshot "$hot" --policy "$thermal" --at yesterday
says 2 "--seed" plan make --snapshot "$hot" --policy "$thermal" --seed -1
says 1 "no-such.json" plan make --snapshot "$tmp/no-such.json" --policy "$thermal"
echo '{"schema": "skein.snapshot/1", "hots": []}' >"$tmp/typo.json"
says 1 "did you mean" plan make --snapshot "$tmp/typo.json" --policy "$thermal"
echo '{' >"$tmp/broken.json"
says 1 "snapshot" plan make --snapshot "$tmp/broken.json" --policy "$thermal"
says 0 "thermal_relief" plan make --snapshot "$hot" --policy "$thermal"
says 0 "hv1" plan make --snapshot "$hot" --policy "$thermal" --at 2026-11-22T15:00:00Z --seed 7

printf 'local P = policy { name = "a", api = 1 }\nfunction P.triger(c) end\n' >"$tmp/a.lua"
says 1 "a.lua:2: unknown hook 'triger'; did you mean 'trigger'?" policy check "$tmp/a.lua"
printf 'policy { name = "a", api = 1, clas = "user" }' >"$tmp/a.lua"
says 1 "a.lua:1: unknown field of policy{}: 'clas'; did you mean 'class'?" policy check "$tmp/a.lua"
printf 'policy { name = "a", api = 1, params = { x = { type = "percent", default = 700 } } }' >"$tmp/a.lua"
says 1 "parameter 'x' is 700, allowed is 0 to 100" policy check "$tmp/a.lua"
printf 'policy { name = "a", api = 1, params = { x = { type = "integer", default = 0, min = 1 } } }' >"$tmp/a.lua"
says 1 "parameter 'x' is 0, allowed is 1 and more" policy check "$tmp/a.lua"
while IFS='|' read -r spec text; do
    printf 'policy { name = "a", api = 1, params = { x = { %s } } }' "$spec" >"$tmp/a.lua"
    says 1 "a.lua:1: parameter 'x'$text" policy check "$tmp/a.lua"
done <<'END'
type = "percent", default = 7, min = "a"|: min must be a number, not a string
type = "boolean", default = true, max = 5| is a boolean, which has no max
type = "percent", default = 7, unit = 5|: unit must be text
END
printf 'local P = policy { name = "a", api = 1 }\nfunction P.trigger(c, x) end\n' >"$tmp/a.lua"
says 1 "a.lua:2: hook 'trigger' is given (c)" policy check "$tmp/a.lua"
printf 'local P = policy { name = "a", api = 1 }\nfunction P.trigger(c) return c.hots end\nfunction P.score(c, v, h) return 1 end' >"$tmp/a.lua"
says 1 "a.lua:2: a context has no field 'hots'; did you mean 'hosts'?" policy check "$tmp/a.lua"
says 1 "a.lua:2: a context has no field 'hots'; did you mean 'hosts'?" \
    plan make --snapshot "$hot" --policy "$tmp/a.lua"

# Texts for which Lua's parser takes half a minute: to compile counts as Lua's time.
many() { # N TEXT
    printf -- "$2%.0s" $(seq "$1")
}
bomb() { # TEXT of a hook
    printf 'local P = policy { name = "a", api = 1 }\nfunction P.trigger(c) local a\n%s\nend\n' "$1" >"$tmp/a.lua"
    says 1 "a.lua: over the time limit of 500 ms during compilation" policy check "$tmp/a.lua"
}
bomb "return a$(many 150000 ' or a')"
bomb "if a then $(many 70000 'elseif a then ')end"
names=$(many 199 'b,')
bomb "$(many 150 "local function f() local ${names%,} ")return { $(many 450000 x,) } $(many 150 ' end')"
printf 'return %s' "$(many 250 '(')" >"$tmp/a.lua"
says 1 "a.lua: the code is nested more deeply than Lua can read" policy check "$tmp/a.lua"

# What Lua has and policies have not: what there is instead.
printf 'local P = policy { name = "a", api = 1 }\nfunction P.trigger(c) return os.date("%%H") == "02" end\nfunction P.score() return 1 end' >"$tmp/a.lua"
says 1 "a.lua:2: 'os' is not offered to policies; use c.now or c.utc" policy check "$tmp/a.lua"

# A list of many names is for people: none is cut in the middle.
printf 'local P = policy { name = "a", api = 1 }\nfunction P.trigger(c) return false, c.hosts:names() end\nfunction P.score() return 1 end' >"$tmp/a.lua"
jq '.vms = [] | .hosts = [range(20) as $i | .hosts[0] | .name = "h\(10 + $i)"]' "$hot" >"$tmp/twenty.json"
says 0 "h17, h18 and 11 more" policy eval --snapshot "$tmp/twenty.json" "$tmp/a.lua"

says 1 "unknown parameter 'x'; there is: none" plan make --snapshot "$hot" --policy "$tmp/a.lua" --param x=1

# What a test leaves out or misspells does not make it pass.
test_of() { # TEXT of the test
    printf 'test("a", function() %s end)' "$1" >"$tmp/a_test.lua"
}
printf 'local P = policy { name = "a", api = 1 }\nfunction P.trigger(c) return #c.hosts - 3 end\nfunction P.score() return 250 end' >"$tmp/a.lua"
says 0 "score returned 250: scores are clamped to the range 0 to 100" policy check "$tmp/a.lua"
says 0 "not triggered" plan make --snapshot "$hot" --policy "$tmp/a.lua"
while IFS='|' read -r text status part; do
    test_of "$text"
    says "$status" "$part" policy test "$tmp/a.lua"
done <<'END'
given("three-hosts"):run() expect.no_moves()|0|0 failed
given("three-hosts"):with{ hosts = { h1 = { cpu = { used = 12 } } } }:run() expect.no_moves()|1|unknown key "used"; the names are those of a snapshot
given("three-hosts"):with{ host = { h1 = {} } }:run()|1|the run failed: snapshot: unknown key "host"; did you mean "hosts"?
given("three-hosts"):params{ x = 1 }:run() given("three-hosts"):run()|1|unknown parameter 'x'
given("three-hosts"):params{ x = 1 }:run() expect.failed("unknown parameter")|0|0 failed
given("three-hosts"):run() expect.moves("vm1")|1|takes a number; of one VM: expect.move(name)
END
rm "$tmp/a_test.lua"

# Where a drain has room for some VMs only, those go that the policy makes cheapest.
cat >"$tmp/a.lua" <<'LUA'
local P = policy { name = "a", api = 1, goal = "drain", class = "drain" }
function P.trigger(c) return true end
function P.sources(c) return c.hosts:take(2) end
function P.objective(c) return { move_cost = function(vm) return vm.host.name == "h1" and 9000 or 0 end } end
LUA
test_of 'given("three-hosts"):run() expect.move("vm3") expect.move("vm4")'
says 0 "0 failed" policy test "$tmp/a.lua"
rm "$tmp/a_test.lua"

# A standing order for a class that no plan has would concern nothing.
says 1 '--classes: unknown plan class "optimize"; did you mean "optimise"?' order add --key "$tmp/none.key" \
    --policy-file "$thermal" --moves-per-hour 2 --classes thermal,optimize
says 1 '--classes does not match policy thermal_relief, whose plans are of class "thermal"' order add --key "$tmp/none.key" \
    --policy-file "$thermal" --moves-per-hour 2 --classes drain,user

# Strings that are numbers calculate as they do in Lua; times have bounds.
printf 'local P = policy { name = "a", api = 1, cooldown = -1 }' >"$tmp/a.lua"
says 1 "a.lua:1: policy: cooldown is a time of at most 365 days" policy check "$tmp/a.lua"
printf 'local P = policy { name = "a", api = 1, schedule = { from = "1:00", to = "2:00", days = "" } }' >"$tmp/a.lua"
says 1 "a.lua:1: schedule: days must be like" policy check "$tmp/a.lua"

printf 'local P = policy { name = "a", api = 1 }\nfunction P.trigger(c) return c.hosts:where{ state = "draining" } end\nfunction P.score() return 1 end' >"$tmp/a.lua"
says 1 "a.lua:2: 'trigger' returned a list; return true or false" policy check "$tmp/a.lua"

# Each hook is asked once, so that what only shows when it runs is found before it does.
with_hook() { # HOOK: a policy of it, and a trigger that finds nothing to do
    printf 'local P = policy { name = "a", api = 1 }\nfunction P.trigger(c) return false end\n%s\n' "$1" >"$tmp/a.lua"
}
while IFS='|' read -r hook status text; do
    with_hook "$hook"
    says "$status" "$text" policy check "$tmp/a.lua"
done <<'END'
function P.filter(vm, host) end|1|a.lua:3: hook 'filter' is given (c, vm, host)
function P.filter(c, vm, host) if vm.tag.x then return end end|1|a.lua:3: a vm has no field 'tag'; did you mean 'tags'?
function P.filter(c, vm, host) return "no" end|1|'filter' returned a string
function P.score(c, vm, host) return host.power.draw end|1|a.lua:3: a power has no field 'draw'; its fields are: watts,
function P.sources(c) return c.hosts:where{ stat = "up" } end|1|a.lua:3: a host has no field 'stat'
function P.filter(c, vm, host) return reject("no") end|1|a.lua:3: reject: the code must be like
function P.filter(c, vm, host) return host.name:split() end|1|a.lua:3: attempt to call a nil value (method 'split')
function P.filter(c, vm, host) return host.vms.where{ name = "a" } end|1|a.lua:3: where takes a table of fields or a function: hosts:where{
function P.permit(c, move) return { approvers = "dba" } end|1|a.lua:3: 'permit' returned a table
function P.permit(c, move) return move.host.name == "a" end|1|a move has no field 'host'; its fields are: vm, from, to
function P.accept(c, plan) return plan.cost < 3 end|1|a plan has no field 'cost'; its fields are: moves
function P.objective(c) return { safety = 2000 } end|1|safety must be a number from 0 to 1000
function P.objective(c) return { order = function(x) return x.dirty end } end|1|a vm has no field 'dirty'
function P.objective(c) return { max_moves = 0 } end|0|max_moves = 0 means no limit
function P.sources(c) local w = c.window return w.opne end|1|a window has no field 'opne'
function P.unplaceable(c, vm, why) local w = why return w.mesage end|1|a why has no field 'mesage'
function P.filter(c, vm, host) if vm.tags.x then return host.tag end end|1|a host has no field 'tag'
function P.objective(c) return { max_move = 3 } end|1|did you mean 'max_moves'?
function P.unplaceable(c, vm, why) return vm.nam end|1|a vm has no field 'nam'
function P.verify(c, plan, before, after) return { n = after.hots } end|1|a context has no field 'hots'
function P.migration(c, move) return { downtime = 3 } end|1|migration: unknown field 'downtime'
function P.migration(c, move) return { deadline_s = 0 } end|1|migration: deadline_s must be a number of at least 1
function P.migration(c, move) return { deadline_s = 604801 } end|1|migration: the deadline must be at most 7 days
function P.migration(c, move) return { deadline_s = 300 } end|0|a.lua: ok
function P.migration(c, move) return { answers = "web:443" } end|1|migration: answers: "web:443" is not an address and port
function P.migration(c, move) return { answers = { 443 } } end|1|migration: answers must be strings
function P.migration(c, move) return { answers = { "192.0.2.7:443", "[2001:db8::7]:443" } } end|0|a.lua: ok
function P.score(c, vm, host) return vm.tags.weight + 1 end|0|a.lua:3: attempt to perform arithmetic
function P.score(c, vm, host) return 1 end|0|a.lua: ok
function P.score(c, vm, host) return "2" + 1 end|0|a.lua: ok
END

# An error has its own line, also in a call that ends a hook.
with_hook $'function P.permit(c, move)\n\nreturn wait{ aprovers = "a" } end'
says 1 "a.lua:5: unknown field of wait{}" policy check "$tmp/a.lua"

# Approvers are those of a roster.
"$skein" init --cluster test --directory "$tmp/pki" --admin anna >/dev/null || fail init
echo '[{"name": "dba", "people": ["anna"], "asked": true}]' >"$tmp/gates.json"
"$skein" roster set --directory "$tmp/pki" --gates "$tmp/gates.json" >/dev/null || fail "roster set"
while IFS='|' read -r who status text; do
    with_hook "function P.permit(c, move) return wait{ approvers = '$who' } end"
    says "$status" "$text" policy check --roster "$tmp/pki" "$tmp/a.lua"
done <<'END'
dbaa|1|did you mean 'dba'?
network|1|a.lua:3: there is no approval rule or user 'network'
dba|0|a.lua: ok
anna|0|a.lua: ok
approver|0|a.lua: ok
END

jq '.hosts[].colour = "red"' "$hot" >"$tmp/red.json"
says 0 'unknown key "colour" (and 2 more like it)' plan make --snapshot "$tmp/red.json" --policy "$tmp/a.lua"
jq 'del(.hosts[].power.standby_allowed)' "$snapshots/night.json" >"$tmp/unsaid.json"
says 0 "not enter standby, because the snapshot does not set power.standby_allowed" plan make --snapshot "$tmp/unsaid.json" \
    --policy "$policies/night_consolidation.lua"

cp "$tmp/a.lua" "$tmp/b.lua"
says 1 "the policy name \"a\" is already used by" policy check "$tmp/a.lua" "$tmp/b.lua"
says 0 "thermal" policy check "$thermal"

# What can be set is listed, as it is declared.
printf 'local P = policy { name = "a", api = 1, params = {
    b = { type = "duration", default = "5m", max = "1h", doc = "how long" },
    a = { type = "number", default = 2.5, min = 0, max = 9, unit = "cores" },
    c = { type = "choice", default = "x", choices = { "x", "y" } },
    d = { type = "integer", default = 1, min = 1, max = math.maxinteger } } }
function P.trigger(c) return false end\nfunction P.score() return 1 end' >"$tmp/a.lua"
for row in "a +number, cores +2.5 +0 to 9" "b +duration +5m +to 1h +how long" "c +choice +x +x, y" "d +integer +1 +1 to 9223372036854775807"; do
    "$skein" policy check "$tmp/a.lua" | grep -qE "^$row" || fail "policy check does not list '$row'"
done
"$skein" policy check -o json "$tmp/a.lua" >"$tmp/told.json"
is told '.[0].parameters.a | [.type, .default, .min, .max, .unit] | @text' '["number",2.5,0,9,"cores"]'
is told '.[0].params.b' 300
printf 'local P = policy { name = "a", api = 2, params = { z = { type = "zone", default = "Berlin" } } }\nfunction P.plan(c) end' >"$tmp/a.lua"
says 1 "parameter 'z': zone 'Berlin' is not known" policy check "$tmp/a.lua"

# What is declared and has no effect is said.
printf 'local P = policy { name = "a", api = 1, schedule = { from = "1:00", to = "2:00" } }\nfunction P.trigger(c) return true end\nfunction P.score() return 1 end' >"$tmp/a.lua"
says 0 "a.lua: the policy has a schedule but never reads c.window" policy check "$tmp/a.lua"
printf 'local P = policy { name = "a", api = 1, needs = { "host.temp" } }\nfunction P.trigger(c) return true end\nfunction P.score() return 1 end' >"$tmp/a.lua"
says 1 "needs: 'host.temp' is not one value, as host.temp.cpu is" policy check "$tmp/a.lua"

sed 's/name = "thermal_relief"/name = "milder"/' "$thermal" >"$tmp/milder.lua"
says 0 "- web2  hv1 -> hv3" policy diff --snapshot "$hot" "$thermal" "$tmp/milder.lua"
says 0 "do not differ" policy diff --snapshot "$hot" "$thermal" "$thermal"
says 0 "  web2  hv1 -> hv3" policy diff --snapshot "$hot" "$thermal" "$thermal"
says 0 "plan     1 actions in 1 steps" policy eval --snapshot "$hot" "$thermal"
says 0 "hook     trigger    called 1 time" policy eval --snapshot "$hot" --policy "$thermal"
says 0 '"actions":1' policy eval --snapshot "$hot" "$thermal" -o json
says 2 "one policy" policy eval --snapshot "$hot" a.lua b.lua
says 2 "two policies" policy diff --snapshot "$hot" "$thermal"
says 0 "hv2  thermal_relief 85.7   hv2 at 57 °C after the move" policy explain --snapshot "$hot" "$thermal" web1 hv2
says 0 "thermal_relief -           other VMs move: hv1 at 80.0 °C (limit 75.0)" policy explain --snapshot "$hot" "$thermal" web1
says 0 "thermal_relief hv3" policy explain --snapshot "$hot" "$thermal" web2
says 0 "thermal_relief hv3" policy explain --snapshot "$hot" thermal_relief web2
# eval, explain and diff ask alike.
says 0 "web1 needs 12.1 °C, and the limit leaves 10.0" policy explain --snapshot "$hot" --param limit=60 "$thermal" web1 hv2
says 0 "hv2  thermal_relief 85.7" policy explain --snapshot "$hot" --policy "$thermal" --at 2026-11-22T15:00:00Z web1 hv2
says 0 "(limit 60.0)" policy diff --snapshot "$hot" --param limit=60 "$thermal" "$thermal"
says 2 "not a time" policy diff --snapshot "$hot" --at soon "$thermal" "$thermal"
says 2 "two policies" policy diff --snapshot "$hot" --policy "$thermal" "$thermal" "$thermal"
says 1 "did you mean 'limit'?" policy explain --snapshot "$hot" --param limt=70 "$thermal" web1
says 1 'no VM "web9"; did you mean "web1"' policy explain --snapshot "$hot" "$thermal" web9
says 1 'no host "hv9"; did you mean "hv1"' policy explain --snapshot "$hot" "$thermal" web1 hv9
says 2 "name a policy, a VM" policy explain --snapshot "$hot" web1
says 2 "name a VM, and optionally a host" policy explain "$thermal" web1 hv2
# What the planner holds is said, too, whatever the policy thinks of the host.
jq '.vms |= map(if .name == "web1" then .memory_mib = 500000 else . end)' "$hot" >"$tmp/large.json"
says 0 "hv2  planner    MEMORY web1 needs 500000 MiB" policy explain --snapshot "$tmp/large.json" "$thermal" web1
says 1 "parameter 'limit' is 500" plan make --snapshot "$hot" --policy "$thermal" --param limit=500
says 1 "unknown parameter 'limt'; did you mean 'limit'?" plan make --snapshot "$hot" --policy "$thermal" --param limt=70
says 1 "a.lua has no tests; write them in $tmp/a_test.lua" policy test "$tmp/a.lua"
(cd "$tmp" && "$skein" policy new skeleton >/dev/null)
says 0 "$tmp/skeleton.lua: 3 tests" policy test "$tmp/skeleton_test.lua"
[ "$("$skein" policy test "$tmp"/skeleton*.lua 2>&1 | grep -c 'skeleton')" = 1 ] || fail "a policy and its test file run once"
says 2 'unknown command "chek"; did you mean "check"?' policy chek
mkdir "$tmp/day"
cp "$hot" "$tmp/day/1.json"
says 1 "did you mean 'limit'?" policy backtest "$thermal" --trace "$tmp/day" --param limt=70

# Whose approval a policy asks for is said wherever its plan is.
cat >"$tmp/d.lua" <<'LUA'
local P = policy { name = "d", api = 1, goal = "drain", class = "drain" }
function P.trigger(c) return true, "always" end
function P.sources(c) return c:host("hv1") end
function P.permit(c, move) return wait{ approvers = "dba", reason = "gold" } end
LUA
says 0 "needs the approval of dba: gold" plan make --snapshot "$hot" --policy "$tmp/d.lua"
says 0 "for the approval of dba" policy eval --snapshot "$hot" "$tmp/d.lua"

# A filter that fails refuses its pair only, and the plan's envelope says so.
cat >"$tmp/f.lua" <<'LUA'
local P = policy { name = "f", api = 1, goal = "drain", class = "drain" }
function P.trigger(c) return true, "always" end
function P.sources(c) return c:host("hv1") end
function P.filter(c, vm, host)
    if host.name == "hv2" then error("broken") end
end
return P
LUA
make partly "$tmp/f.lua" "$hot"
is partly '.health.hooks.filter.errors > 0' true
is partly '.health.hooks.filter.last_error | test("f.lua:5: broken")' true
is partly '[.body.steps[].actions[].to] | unique | join(" ")' hv3

# A filter that only the states of a plan's steps offend: the offending move is left out, and says why.
cat >"$tmp/g.lua" <<'LUA'
local P = policy { name = "g", api = 1, goal = "drain", class = "drain" }
function P.trigger(c) return true, "always" end
function P.sources(c) return c:host("hv1") end
function P.filter(c, vm, host)
    if #host.vms >= 3 then return reject("FULL", "%s has %d", host.name, #host.vms) end
end
return P
LUA
make states "$tmp/g.lua" "$snapshots/uneven.json"
is states '[.body.steps[].actions[].to] | group_by(.) | map(length) | max' 1
is states '.body.refused | map(.code) | unique | join(" ")' "FULL NO_HOST"
"$skein" plan verify --snapshot "$snapshots/uneven.json" "$tmp/states.json" >/dev/null || fail "states: not verified"

# What finds no host: the policy's words and its fallback; what it expects of the plan.
cat >"$tmp/u.lua" <<'LUA'
local P = policy { name = "u", api = 1, goal = "drain", class = "drain" }
function P.trigger(c) return true, "always" end
function P.sources(c) return c:host("hv1") end
function P.filter(c, vm, host)
    if vm.name ~= "web1" then return reject("NO", "not there") end
end
function P.unplaceable(c, vm, why)
    if why.code == "" then error("no code") end
    if vm.name == "web2" then return shutdown("nobody needs it at night") end
    return reject("STUCK", "%s stays: %s", vm.name, why.code)
end
function P.verify(c, plan, before, after)
    return { left = #before:host("hv1").vms - #after:host("hv1").vms, moves = #plan.moves }
end
return P
LUA
make stuck "$tmp/u.lua" "$hot"
is stuck '[.body.refused[] | select(.vm == "web2" and .host == null) | .relax.fallback] | first' shutdown
is stuck '[.body.refused[] | select(.vm == "web2" and .host == null) | .relax.text] | first | test("nobody needs it")' true
is stuck '[.body.refused[] | select(.vm != "web2" and .host == null) | .code] | unique | join(" ")' STUCK
is stuck '.notes.verify | "\(.left) \(.moves)"' "1 1"
is stuck '.health.errors' 0

# Pairs that only the comparison with other hosts would need are not put to the policy. (With more effort the search asks them all.)
sed 's/max_moves = c.params.max_moves,/& effort = 1,/' "$src/tests/lua/released/night_consolidation.lua" >"$tmp/hasty.lua"
make night "$tmp/hasty.lua" "$snapshots/drain.json"
is night '[.body.steps[].actions[].alternatives[]?.code] | any(. == "NOT_ASKED")' true

# What a drain orders of VMs that find no host is done behind all moves, and the checker lets only a drain do it.
drained='(.hosts[] | select(.name == "hv1")) |= (.state = "draining" | .drain_fallback = "shutdown")'
web2='(.vms[] | select(.name == "web2"))'
edit hot-host drained "$drained | $web2.blockers = [\"a transient disk\"]"
cat >"$tmp/w.lua" <<'LUA'
local P = policy { name = "w", api = 1, goal = "drain", class = "drain" }
function P.trigger(c) return true, "always" end
function P.sources(c) return c:host("hv1") end
return P
LUA
make stops "$tmp/w.lua" "$tmp/drained.snapshot"
is stops '[.body.steps[-1].actions[] | "\(.type) \(.vm) \(.from) \(.to)"] | join(", ")' "shutdown web2 hv1 hv1"
is stops '[.body.steps[:-1][].actions[] | select(.type != "migrate")] | length' 0
is stops '[.body.refused[] | select(.vm == "web2" and .host == null) | .relax.fallback] | first' shutdown
"$skein" plan verify --snapshot "$tmp/drained.snapshot" "$tmp/stops.json" >/dev/null || fail "stops: not verified"
jq '.body.class = "optimise"' "$tmp/stops.json" >"$tmp/stops2.json"
fails "$skein" plan verify --snapshot "$tmp/drained.snapshot" "$tmp/stops2.json" >"$tmp/verdict" 2>&1 || fail "stops: no drain, but verified"
grep -q "no drain of hv1 allows" "$tmp/verdict" || fail "stops: $(cat "$tmp/verdict")"
edit hot-host waits "$drained | .hosts[].drain_fallback = \"wait\" | $web2.blockers = [\"a transient disk\"]"
make waits "$tmp/w.lua" "$tmp/waits.snapshot"
is waits '[.body.steps[].actions[] | select(.type != "migrate")] | length' 0
edit hot-host own '(.hosts[] | select(.name == "hv1")) |= (.state = "draining" | .drain_fallback = "wait") |
    (.vms[] | select(.name == "web2")) |= (.drain_fallback = "suspend" | .blockers = ["a transient disk"])'
make own "$tmp/w.lua" "$tmp/own.snapshot"
is own '[.body.steps[-1].actions[] | "\(.type) \(.vm)"] | join(", ")' "suspend web2"
"$skein" plan verify --snapshot "$tmp/own.snapshot" "$tmp/own.json" >/dev/null || fail "own: not verified"

# Nor while a later plan may wake a host for it.
sed 's/^return P/function P.objective(c) return { max_moves = 1 } end\n&/' "$tmp/w.lua" >"$tmp/one.lua"
edit hot-host asleep "$drained | $web2 |= (.networks = [\"far\"] | .memory_mib = 512 | .memory_used_mib = 256 | .vcpus = 1) |
    (.vms[] | select(.name == \"web1\")).networks = [\"near\"] | .hosts[1].networks += [\"near\"] |
    .hosts += [.hosts[1] | .name = \"hv9\" | .state = \"standby\" | .networks = [\"far\"] | .power.can_wake = true] |
    .vms |= map(select(.host != \"hv1\" or .name == \"web1\" or .name == \"web2\"))"
make asleep "$tmp/one.lua" "$tmp/asleep.snapshot"
is asleep '[.body.steps[].actions[] | select(.type == "migrate")] | length' 1
is asleep '[.body.steps[].actions[] | select(.type == "shutdown")] | length' 0

# Nor while a host that could take it is offline or cannot receive VMs.
# shuts_down NAME FILTER VMS: the drain of the edited snapshot shuts down exactly these VMs.
shuts_down() {
    edit hot-host "$1" "$drained | .vms |= map(select(.name == \"web1\" or .name == \"web2\")) | .rules = [] | $2"
    make "$1" "$tmp/w.lua" "$tmp/$1.snapshot"
    is "$1" '[.body.steps[].actions[] | select(.type == "shutdown") | .vm] | join(" ")' "$3"
}
licensed='.rules = [{name: "licence", type: "run-on", vms: ["web2"], hosts: ["hv1", "hv2"]}]'
far="$web2.networks = [\"far\"] | .hosts[0].networks += [\"far\"]"
shuts_down offline "$licensed | .hosts[1].state = \"offline\"" ""
shuts_down deaf "$licensed | .hosts[1].cannot_receive = \"libvirtd is down\"" ""
shuts_down alone '.hosts[1:][].state = "offline"' ""
shuts_down network "$far | .hosts[1] |= (.state = \"offline\" | .networks += [\"far\"])" ""
shuts_down cordoned "$licensed | .hosts[1].state = \"cordoned\"" web2
shuts_down forbidden "$licensed | .hosts[1].state = \"cordoned\" | .hosts[2].state = \"offline\"" web2
shuts_down unsuitable "$far | .hosts[1].state = \"offline\"" web2

# Both VMs of an affinity rule get a refusal. Only one is stopped, because the other can then migrate.
pair='.rules = [{name: "pair", type: "affinity", vms: ["web1", "web2"]}]'
for vm in web1 web2; do
    shuts_down "pair-$vm" "$pair | (.vms[] | select(.name == \"$vm\")).devices = [\"gpu\"]" "$vm"
    is "pair-$vm" '[.body.refused[] | select(.host == null) | .vm] | sort | join(" ")' "web1 web2"
done

# A policy knows beforehand what the plan will expect of a move.
sed 's/^return P/function P.objective(c) return { max_moves = 1 } end\
function P.score(c, vm, host) return 50, "%.0f ms", vm:seconds_to(host) * 1000 end\n&/' "$tmp/w.lua" >"$tmp/timed.lua"
make timed "$tmp/timed.lua" "$snapshots/hot-host.json"
is timed '.body.steps[0].actions[0] | .reason == "drain: \(.estimate.ms) ms"' true

# A rule that chooses hosts by their tags binds a drain, too.
for type in run-on not-on; do
    edit drain tagged "(.hosts[] | select(.name == \"hv5\")).tags = {ora: \"yes\"} |
        .hosts[] |= if .name == \"hv5\" or .name == \"hv6\" or .name == \"hv2\" then . else .state = \"cordoned\" end |
        .rules = [{name: \"ora\", type: \"$type\", vms: [\"vm03\", \"vm04\"], select_hosts: {ora: \"yes\"}}]"
    make tagged "$policies/maintenance_drain.lua" "$tmp/tagged.snapshot"
    is tagged '[.body.steps[].actions[].to] | join(" ")' "$([ $type = run-on ] && echo hv5 hv5 || echo hv6 hv6)"
    "$skein" plan verify --snapshot "$tmp/tagged.snapshot" "$tmp/tagged.json" >/dev/null || fail "$type: not verified"
done

# Only for what stays so: not for what may pass, nor for what is not known, nor for a policy's own reasons.
cat >"$tmp/no.lua" <<'LUA'
local P = policy { name = "no", api = 1, goal = "drain", class = "drain" }
function P.trigger(c) return true, "always" end
function P.sources(c) return c:host("hv1") end
function P.filter(c, vm, host)
    if vm.name == "web2" then return reject("NO", "not there") end
end
return P
LUA
stopped() { # WANT CODE POLICY CHANGE: of web2, which a drain of hv1 may stop
    edit hot-host case "$drained | $4"
    make case "$tmp/$3.lua" "$tmp/case.snapshot"
    is case '[.body.refused[] | select(.vm == "web2" and .host == null) | .code] | first' "$2"
    is case '[.body.steps[].actions[] | select(.type != "migrate") | .vm] | join(" ")' "$1"
}
others='(.hosts[] | select(.name != "hv1"))'
stopped web2 RULE_KEEP w '.rules += [{name: "stay", type: "keep", vms: ["web2"]}]'
stopped "" BACK_OFF w '.rules += [{name: "back-off: web2 rests", type: "keep", vms: ["web2"]}]'
stopped "" BLOCK_JOB w "$web2.blockers = [\"a block job on disk vda\"]"
stopped "" UNKNOWN_VM_SIZE w "$web2 |= del(.memory_mib)"
stopped "" IN_FLIGHT w '.in_flight = [{vm: "web2", from: "hv1", to: "hv2"}]'
stopped web2 NO_HOST w "$web2.memory_mib = 9999999"
stopped "" NO_HOST w "$web2.memory_mib = 9999999 | ($others | select(.name == \"hv3\")) |= del(.memory)"
stopped "" NO_HOST no .
sed 's/^return P/function P.unplaceable(c, vm, why) return reject("STUCK", "it stays") end\n&/' "$tmp/w.lua" >"$tmp/words.lua"
stopped web2 STUCK words "$web2.blockers = [\"a transient disk\"]" # the policy's words change nothing
stopped web2 NO_HOST no "$web2.memory_mib = 9999999"

# A VM that moved several times today rests longer each time; two hours at most.
edit hot-host tired '.taken_at as $now | .vms[0].last_move = ($now | fromdate - 5400 | todate) | .vms[0].moves_24h = 1'
edit hot-host wearier '.taken_at as $now | .vms[0].last_move = ($now | fromdate - 5400 | todate) | .vms[0].moves_24h = 3'
cat >"$tmp/c.lua" <<'LUA'
local P = policy { name = "c", api = 1, goal = "drain", cooldown = "1h" }
function P.trigger(c) return true end
function P.sources(c) return c:host("hv1") end
function P.score() return 1 end
return P
LUA
make tired "$tmp/c.lua" "$tmp/tired.snapshot"
make wearier "$tmp/c.lua" "$tmp/wearier.snapshot"
name=$(jq -r '.vms[0].name' "$hot")
is tired "[.body.refused[] | select(.vm == \"$name\" and .code == \"COOLDOWN\")] | length" 0
is wearier "[.body.refused[] | select(.vm == \"$name\" and .code == \"COOLDOWN\")] | length" 1

# Where many hosts say what cannot be, what only improves waits; a drain goes on.
edit hot-host absurd '.hosts |= map(if .name != "hv1" then .memory.used_mib = .memory.total_mib * 2 else . end)'
make absurd "$tmp/c.lua" "$tmp/absurd.snapshot"
is absurd '.body.reason | test("report implausible data")' true
is absurd '.body.steps | length' 0
make drained "$tmp/f.lua" "$tmp/absurd.snapshot"
is drained '.body.reason | test("report implausible data")' false
exit $failed
