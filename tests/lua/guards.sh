# The filter of a policy that guards is asked about the moves of others, so that it has nothing to move back.
. "$(dirname "$0")/lib.sh"

# One keeps batch off hv3; one packs whatever it may onto the host with the highest name.
cat >"$tmp/keeper.lua" <<'END'
local P = policy { name = "keeper", api = 1, goal = "drain", guards = true, cooldown = "0s" }
local function misplaced(c) return c.hosts:where(function(h) return h.name == "hv3" and #h.vms:where{ tags = { kind = "batch" } } > 0 end) end
function P.trigger(c) return #misplaced(c) > 0, "batch on hv3" end
function P.sources(c) return misplaced(c) end
function P.select(c, host) return host.vms:where{ tags = { kind = "batch" } } end
function P.filter(c, vm, host) if vm.tags.kind == "batch" and host.name == "hv3" then return reject("NO_BATCH", "hv3 is kept free of it") end end
return P
END
cat >"$tmp/packer.lua" <<'END'
local P = policy { name = "packer", api = 1, goal = "drain", cooldown = "0s" }
function P.trigger(c) return true, "to hv3" end
function P.sources(c) return c.hosts:where(function(h) return h.name == "hv1" end) end
function P.select(c, host) return host.vms:where{ tags = { kind = "batch" } } end
function P.score(c, vm, host) return host.name == "hv3" and 100 or 0 end
return P
END
moves='[.body.steps[].actions[] | .vm + ">" + .to] | join(" ")'
batch='(.vms[] | select(.name == "web1") | .tags) = {kind: "batch"}'
with() { echo "$batch | .guards = [{name: \"keeper\", source: \$source}]"; } # what agents put there
guarded() { # NAME FILTER
    jq --rawfile source "$tmp/keeper.lua" "$(with) | $2" "$snapshots/hot-host.json" >"$tmp/$1.snapshot" || fail "$1"
}

edit hot-host alone "$batch"
make alone "$tmp/packer.lua" "$tmp/alone.snapshot"
is alone "$moves" "web1>hv3"
# Then the keeper would move it away again, and so on.
edit hot-host after "$batch | (.vms[] | select(.name == \"web1\") | .host) = \"hv3\""
make after "$tmp/keeper.lua" "$tmp/after.snapshot"
[[ $(get after "$moves") == web1* ]] || fail "the keeper lets batch on hv3"

guarded together .
make together "$tmp/packer.lua" "$tmp/together.snapshot"
is together "$moves" "web1>hv2"
sed -i 's/cooldown = "0s"/&, params = { n = { type = "integer", default = 1 } }/' "$tmp/packer.lua"
make own "$tmp/packer.lua" "$tmp/together.snapshot" --param n=2 # which is none of the keeper's
is own "$moves" "web1>hv2"
guarded nowhere '.hosts |= map(select(.name != "hv2")) | .vms |= map(select(.host != "hv2"))'
make nowhere "$tmp/packer.lua" "$tmp/nowhere.snapshot"
is nowhere "$moves" ""
is nowhere '.body.refused[] | select(.host == "hv3") | .code + ": " + .message' "NO_BATCH: keeper guards: hv3 is kept free of it"

# A search that may leave everything as it is says what a guard refused, too; and so does explain.
cat >"$tmp/even.lua" <<'END'
local P = policy { name = "even", api = 1, goal = "balance", scope = { kind = "batch" } }
function P.trigger(c) return c.utc.year < 2040, "uneven" end
return P
END
make even "$tmp/even.lua" "$tmp/nowhere.snapshot"
is even '.body.refused[] | .vm + ">" + .host + " " + .code' "web1>hv3 NO_BATCH"
is even '.body.reason | contains("keeper guards: hv3 is kept free of it")' true
for at in 2030 2050; do # triggered or not
    "$skein" policy explain -o json --at $at-01-01T00:00:00Z --snapshot "$tmp/nowhere.snapshot" "$tmp/even.lua" web1 hv3 >"$tmp/why.json"
    is why '.answers[-1] | .code + ": " + .message' "NO_BATCH: keeper guards: hv3 is kept free of it"
done

# What a guard that cannot answer would refuse is not known: nothing moves, but what is urgent.
why='.body.refused[0] | .code + ": " + .message'
cp "$tmp/keeper.lua" "$tmp/keeper.good"
sed -i 's/^function P.filter.*/&&/' "$tmp/keeper.lua"
guarded broken .
make broken "$tmp/packer.lua" "$tmp/broken.snapshot"
is broken "$moves" ""
[[ $(get broken "$why") == "GUARD_BROKEN: the guard policy keeper cannot be loaded: keeper:6:"* ]] ||
    fail "a guard that does not load: $(get broken "$why")"
sed 's/goal = "drain", /&class = "thermal", /' "$tmp/packer.lua" >"$tmp/cooler.lua"
make cooler "$tmp/cooler.lua" "$tmp/broken.snapshot"
is cooler "$moves" "web1>hv3"
sed -i 's/guards = true/guards = false/' "$tmp/keeper.lua"
guarded no_guard .
make no_guard "$tmp/packer.lua" "$tmp/no_guard.snapshot"
is no_guard "$moves" "web1>hv3"
sed 's/^function P.filter(c, vm, host)/& local n = host.name + 1/' "$tmp/keeper.good" >"$tmp/keeper.lua"
guarded fails .
make fails "$tmp/packer.lua" "$tmp/fails.snapshot"
is fails "$moves" ""
[[ $(get fails "[.body.refused[] | .code + \": \" + .message] | join(\" \")") == *"POLICY_ERROR: keeper guards: keeper:6:"* ]] ||
    fail "a guard that fails"
mv "$tmp/keeper.good" "$tmp/keeper.lua"

# A guard says nothing about a VM outside its scope.
cat >"$tmp/scoped.lua" <<'END'
local P = policy { name = "scoped", api = 1, guards = true, scope = { tier = "gold" } }
function P.trigger(c) return false, "only guards" end
function P.filter(c, vm, host) if not vm.starting then return reject("PINNED", "gold VMs stay") end end
return P
END
explain() { "$skein" policy explain --snapshot "$snapshots/hot-host.json" "$tmp/scoped.lua" "$1" hv2; }
[[ $(explain web1) == *PINNED* ]] || fail "a VM in the guard's scope: $(explain web1)"
[[ $(explain web2) != *PINNED* && $(explain web2) == *"leaves web2 out"* ]] || fail "a VM outside the scope: $(explain web2)"

# A guard can tell a start from a migration.
place() { "$skein" place --policy "$tmp/scoped.lua" -o name "$@" >/dev/null 2>&1; }
edit hot-host off '(.vms[] | select(.name == "web1") | .state) = "stopped"'
place --snapshot "$snapshots/hot-host.json" --like web1 || fail "the guard blocks a new VM"
place --snapshot "$tmp/off.snapshot" web1 || fail "the guard blocks a start"
fails place --snapshot "$snapshots/hot-host.json" web1 || fail "the guard allows a migration"

# It guards only where it says so, and not what is urgent.
sed -i 's/guards = true, //' "$tmp/keeper.lua"
guarded silent .
make silent "$tmp/packer.lua" "$tmp/silent.snapshot"
is silent "$moves" "web1>hv3"
sed -i 's/goal = "drain", /&class = "safety", /' "$tmp/packer.lua"
make urgent "$tmp/packer.lua" "$tmp/together.snapshot"
is urgent "$moves" "web1>hv3"
exit $failed
