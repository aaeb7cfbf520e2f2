---@meta skein
-- api.lua: what a policy may use, for editors that know LuaCATS annotations (lua-language-server).
-- Nothing here is run. docs/how-to/write-policies.md explains it; a quantity that is unknown is nil, never 0.

---@alias celsius number
---@alias mib integer
---@alias percent number
---@alias seconds number a number of seconds; in declarations also text like "90s", "5m", "1h30m", "1d"

-- ---- the declaration

---@class skein.Param
---@field type "number"|"integer"|"percent"|"celsius"|"duration"|"boolean"|"string"|"choice"
---@field default any the value where nobody sets another
---@field min? any
---@field max? any
---@field unit? string
---@field doc? string
---@field choices? any[] for type "choice"

---@class skein.Window
---@field from string "22:00"
---@field to string "06:00"; earlier than from: the next day
---@field days? string "mon-fri,sun"; the day on which the window opens
---@field zone? string "Europe/Berlin", "UTC" (default), "+02:00"

---@class skein.Declaration
---@field name string a word of at most 63 letters, digits, _ and -
---@field api 1
---@field goal? "relieve"|"balance"|"consolidate"|"drain"|"enforce"|"secure" what the search is for (default: balance)
---@field class? "safety"|"drain"|"thermal"|"user"|"optimise" who goes first (default: optimise)
---@field params? table<string, skein.Param>
---@field needs? string[] like "host.temp.cpu": the policy abstains while no host reports it
---@field schedule? skein.Window|skein.Window[]|fun(params: table): skein.Window|skein.Window[] when c.window is open (default: always)
---@field scope? table<string, string> tags that a VM must have to be moved
---@field cooldown? seconds no second move of a VM within (default: "30m")
---@field guards? boolean its filter also applies to all policies that optimise, and its `rules` to all policies
---@field agreement? integer evaluations in a row that want moves before they become a plan (default: 1)
---@field hold? seconds for how long they must have been wanted (default: 0)
---@field min_gain? number a plan must save so many times what its moves cost (default: as the cluster asks)
---@field moves_per_hour? integer of this policy, at most (default: what the cluster has left)
---@field description? string

---@class skein.Policy
---@field name string
---@field params table<string, any>
---@field trigger fun(c: skein.Context): boolean, string? shall anything be done, and why (or why not)
---@field sources? fun(c: skein.Context): skein.Host|skein.Host[]|skein.Hosts the hosts that VMs may leave (default: all)
---@field select? fun(c: skein.Context, host: skein.Host): skein.Vm|skein.Vm[]|skein.Vms which of its VMs (default: all)
---@field filter? fun(c: skein.Context, vm: skein.Vm, host: skein.Host): skein.Verdict|boolean|nil nil accepts
---@field score? fun(c: skein.Context, vm: skein.Vm, host: skein.Host): number, string?, ...: any 0 (bad) to 100 (good), and why: text, or a format and its values
---@field objective? fun(c: skein.Context): skein.Objective what the search weighs
---@field rules? fun(c: skein.Context): skein.TagRule[] should rules that are derived from the tags of VMs
---@field accept? fun(c: skein.Context, plan: skein.Plan): boolean|skein.Verdict, string? is the plan worth it
---@field permit? fun(c: skein.Context, move: skein.Move): skein.Verdict|boolean|nil nil allows
---@field migration? fun(c: skein.Context, move: skein.Move): skein.Migration|nil
---@field unplaceable? fun(c: skein.Context, vm: skein.Vm, why: skein.Why): skein.Verdict|nil a VM should leave and finds no host: shutdown(why), suspend(why), or reject(code, why) in the policy's own words
---@field verify? fun(c: skein.Context, plan: skein.Plan, before: skein.Context, after: skein.Context): table<string, number>|nil what the plan is expected to change, as figures

---Declare the policy; stands once in a file. Hooks are set on what it returns.
---@param declaration skein.Declaration
---@return skein.Policy
function policy(declaration) end

-- ---- verdicts

---@class skein.Verdict

---Refuse: a pair in `filter`, a move in `permit`, a plan in `accept`.
---@param code string like "HOT_INLET"
---@param fmt? string why, for people; as string.format has it
---@return skein.Verdict
function reject(code, fmt, ...) end

---The same as reject, for `permit`.
---@return skein.Verdict
function deny(code, fmt, ...) end

---@return skein.Verdict
function allow() end

---In `permit`: the move waits for someone's approval. approvers is the name of a gate rule, of a person, or "approver"
---(anybody who may approve); a standing order does not do instead. The plan waits as long as timeout says.
---@param spec { approvers?: string, timeout?: seconds, reason?: string }
---@return skein.Verdict
function wait(spec) end

---In `unplaceable`: what could be done with the VM instead. It is said in the plan, for people to decide.
---@param why? string
---@return skein.Verdict
function shutdown(why) end

---@param why? string
---@return skein.Verdict
function suspend(why) end

---"1h30m" -> 5400
---@param text seconds|string
---@return number
function duration(text) end

---Shown by `skein plan make` while a policy is written; no part of the plan.
function print(...) end

-- ---- what the policy looks at

---@class skein.Context
---@field now seconds since 1970
---@field taken_at seconds when the snapshot was taken
---@field cluster string
---@field seed integer
---@field policy string its name
---@field params table<string, any>
---@field hosts skein.Hosts all, by name
---@field vms skein.Vms all
---@field window { open: boolean, ends_in?: seconds, starts_in?: seconds }
---@field utc skein.Date
---@field recent_moves skein.RecentMoves of all policies and people: those of the last hour, and those on their way
---@field limits { total: integer, inflow_per_host: integer, outflow_per_host: integer, n_plus: integer }
local Context = {}

---@alias skein.Date { year: integer, month: integer, day: integer, hour: integer, minute: integer, second: integer, weekday: string, text: string }

---Date and time in a zone; `text` stays in UTC.
---@param zone? string "Europe/Berlin", "UTC" (default), "+02:00"
---@param time? seconds since 1970 (default: c.now)
---@return skein.Date
function Context:date(zone, time) end

---@param name string
---@return skein.Host?
function Context:host(name) end

---@param name string name or UUID
---@return skein.Vm?
function Context:vm(name) end

---Keep something with the decision.
---@param key string
---@param value any
function Context:note(key, value) end

---Say in the plan why nothing is proposed for a host or VM.
---@param what skein.Host|skein.Vm
---@param verdict skein.Verdict what reject(...) gives
function Context:refuse(what, verdict) end

---Would the others hold the VMs of any n lost hosts? As the planner has it: memory, vCPUs, huge pages, compatibility.
---@param n? integer up to 7; default: limits.n_plus
---@return boolean
function Context:survives(n) end

---What all hosts together usually use at the time of the week that is so far ahead, in cores: of that half-hour of the
---week, or where that was not seen yet the most of this time of any day. nil where no day is known.
---@param ahead? seconds|string like "45m"; default: now
---@return number?
function Context:usual(ahead) end

---The least and the most that is usual at any time of the week, in cores; nil where nothing is known.
---@return number?, number?
function Context:usual_range() end

---@class skein.Cpu
---@field cores number? (VM: nil)
---@field used number? cores in use
---@field free number?
---@field util percent?
---@field vcpus integer? promised to VMs
---@field capacity integer? vCPUs that may be promised
---@field model string?
---@field psi percent? pressure: time in which something waited for a CPU
local Cpu = {}
---@return percent? util
function Cpu:pct() end

---@class skein.Memory
---@field total mib?
---@field reserved mib?
---@field used mib? as measured
---@field needed mib? of it, what is no cache: the VMs' use and the reserve; all of it while something waits for memory
---@field committed mib? promised to VMs
---@field capacity mib? that may be promised to VMs
---@field free mib? capacity that is not promised
---@field util percent? committed of capacity
---@field psi percent? pressure: time in which something waited for memory
local Memory = {}
---@return percent? util
function Memory:pct() end

---@class skein.Temperature
---@field inlet celsius?
---@field inlet_max celsius?
---@field inlet_headroom celsius?
---@field outlet celsius?
---@field cpu celsius?
---@field cpu_max celsius?
---@field headroom celsius? cpu_max - cpu
---@field rise celsius? cpu - inlet
---@field trend number? degrees a minute

---@class skein.Power
---@field watts number? as measured; in a projection, changed by as much as the CPU use changes them
---@field idle number? watts without load, by the curve
---@field model number? watts at the CPU use shown, by the curve
---@field can_wake boolean?
---@field wake_seconds integer?
---@field standby_allowed boolean?
---@field last_wake_proof seconds?

---@class skein.Projection a host as it would be
---@field cpu skein.Cpu
---@field mem skein.Memory
---@field temp skein.Temperature
---@field power skein.Power

---@class skein.Host
---@field name string
---@field state "up"|"cordoned"|"draining"|"maintenance"|"quarantine"|"standby"|"offline"|"unknown"
---@field tags table<string, string>
---@field failure_domain string?
---@field voter boolean?
---@field age seconds? since it was observed
---@field cpu skein.Cpu
---@field mem skein.Memory
---@field temp skein.Temperature
---@field power skein.Power
---@field psi_io percent?
---@field storage { name: string, shared: boolean?, free: mib?, total: mib? }[]?
---@field networks string[]?
---@field vms skein.Vms
---@field neighbours skein.Hosts the other hosts of its failure domain
---@field alerts { name: string, since: number?, labels: table<string, string> }[] Alertmanager's that fire, as far as a standing order lets them in; `since` is a time like `c.now`
---@field heat celsius? the same as temp.cpu
---@field qemu string?
---@field libvirt string?
---@field arch string?
---@field migration_mbps integer?
---@field implausible string? why its data are not believed
local Host = {}

---The host with that VM on it.
---@param vm skein.Vm
---@return skein.Projection
function Host:after(vm) end

---The host without that VM.
---@param vm skein.Vm
---@return skein.Projection
function Host:without(vm) end

---What was measured before, of "cpu.util", "cpu.psi", "mem.used" (MiB), "mem.psi", "temp.inlet", "temp.cpu" or "power.watts".
---@param what string
---@return skein.History
function Host:history(what) end

---Samples of the past, the mean of a minute each. A function is nil where less than half of its time is known.
---@class skein.History
local History = {}
---@param window seconds|string like "5m"
---@return number?
function History:avg(window) end
---@param percent number p(66, "5m"): what 66 % of the samples do not pass
---@param window seconds|string
---@return number?
function History:p(percent, window) end
---@param window seconds|string
---@return number?
function History:max(window) end
---@param window seconds|string
---@return number?
function History:min(window) end
---@param window seconds|string
---@return number? change a minute, by least squares
function History:trend(window) end
---@return seconds? since the newest sample that is known
function History:age() end
---Every sample of that time is known, and over the limit.
---@param limit number
---@param time seconds|string
---@return boolean
function History:above(limit, time) end
---Hysteresis: false where it was high or more, and has not been below low since for as long as time says.
---@param high number
---@param low number
---@param time seconds|string
---@return boolean
function History:settled(high, low, time) end

---The same of a host's history, looked up once a host: for filters, which are asked of every pair.
---@param host skein.Host
---@param what string as for Host:history
---@param high number
---@param low number
---@param time seconds|string
---@return boolean
function settled(host, what, high, low, time) end

---@class skein.Vm
---@field name string
---@field uuid string?
---@field host skein.Host?
---@field state "running"|"paused"|"suspended"|"stopped"|"crashed"|"unknown"
---@field owner string?
---@field priority integer 0 to 1000, 50 where nobody says
---@field tags table<string, string>
---@field vcpus integer?
---@field cpu { vcpus: integer?, used: number?, util: percent? }
---@field mem { max: mib?, used: mib? }
---@field heat celsius? what it adds to its host's CPU temperature, estimated
---@field dirty_rate number? MiB a second
---@field wset mib? memory that it writes to again and again
---@field storage string[]?
---@field networks string[]?
---@field local_disk mib?
---@field machine string?
---@field cpu_model string?
---@field devices { type: string, migratable: boolean }[]
---@field blockers string[]?
---@field movable boolean nothing but a destination is missing
---@field persistent boolean?
---@field autostart boolean?
---@field last_move seconds?
---@field moves_24h integer?
---@field hold_until seconds?
---@field postcopy_allowed boolean?

local Vm = {}

---The hosts to which the planner would let it go in the snapshot, were it the only one to move. `filter` is not asked.
---@return skein.Hosts
function Vm:destinations() end

---How long its move to that host is expected to take, alone on its links and without copying disks.
---@param host skein.Host
---@return seconds? nil where its place or size is not known
function Vm:seconds_to(host) end

---What was measured before, of "cpu.used".
---@param what string
---@return skein.History
function Vm:history(what) end

-- Lists of hosts, VMs and moves: what gives a list or an element of it stands with each kind, since editors do not
-- carry a type through a common one.

---@class skein.Hosts: skein.List
---@field [integer] skein.Host
---@field where fun(self: skein.Hosts, spec: table|fun(host: skein.Host): any): skein.Hosts those whose fields are these, or for which the function says true
---@field sort_by fun(self: skein.Hosts, key: string|fun(host: skein.Host): any, order?: "asc"|"desc"): skein.Hosts by a field like "temp.cpu"; "-" before the name, or "desc": falling. Unknown values stand last
---@field take fun(self: skein.Hosts, n: integer): skein.Hosts the first n
---@field first fun(self: skein.Hosts): skein.Host?
---@field max fun(self: skein.Hosts, key: string|fun(host: skein.Host): any): number?, skein.Host? the largest value that is known, and whose it is
---@field min fun(self: skein.Hosts, key: string|fun(host: skein.Host): any): number?, skein.Host? the smallest

---@class skein.Vms: skein.List
---@field [integer] skein.Vm
---@field where fun(self: skein.Vms, spec: table|fun(vm: skein.Vm): any): skein.Vms those whose fields are these, or for which the function says true
---@field sort_by fun(self: skein.Vms, key: string|fun(vm: skein.Vm): any, order?: "asc"|"desc"): skein.Vms by a field like "cpu.used"; "-" before the name, or "desc": falling. Unknown values stand last
---@field take fun(self: skein.Vms, n: integer): skein.Vms the first n
---@field first fun(self: skein.Vms): skein.Vm?
---@field max fun(self: skein.Vms, key: string|fun(vm: skein.Vm): any): number?, skein.Vm? the largest value that is known, and whose it is
---@field min fun(self: skein.Vms, key: string|fun(vm: skein.Vm): any): number?, skein.Vm? the smallest
---@field movable fun(self: skein.Vms): skein.Vms those that may move at all

---@class skein.Moves: skein.List
---@field [integer] skein.Move
---@field where fun(self: skein.Moves, spec: table|fun(move: skein.Move): any): skein.Moves
---@field first fun(self: skein.Moves): skein.Move?

---@class skein.RecentMove
---@field policy string?
---@field class string?
---@field from string? a host's name
---@field to string?
---@field at seconds when it ended, a time like `c.now`; now, where it is on its way

---@class skein.RecentMoves: skein.List
---@field [integer] skein.RecentMove
---@field where fun(self: skein.RecentMoves, spec: table|fun(m: skein.RecentMove): any): skein.RecentMoves
---@field max fun(self: skein.RecentMoves, key: string): number?, skein.RecentMove?

---A key is a field like "temp.cpu" ("load" is short for cpu.util) or a function.
---@class skein.List
local List = {}

---@return integer
function List:count() end
---@param key string|fun(o: any): any
---@return number? sum nil as soon as one value is unknown
function List:sum(key) end
---@param key string|fun(o: any): any
---@return number? mean nil as soon as one value is unknown
function List:mean(key) end
---@param key string|fun(o: any): any
---@return number? deviation mean absolute deviation
function List:deviation(key) end
---@return string names with commas, for people: of more than ten the first nine, and how many more
function List:names() end
---@return boolean
function List:contains(o) end
---@param spec table|fun(o: any): any
---@return boolean
function List:any(spec) end
---@param spec table|fun(o: any): any
---@return boolean
function List:all(spec) end

-- ---- what goes to the search and comes from it

---@class skein.Weights costs; what is left out keeps 0, no weights at all mean the goal's own
---@field imbalance? integer per 0.1 % of imbalance
---@field overload? integer per thousandth of a core, or MiB, above `safety`
---@field ratio? integer per MiB of memory that free vCPUs lack on a host, of what all have for each
---@field host_used? integer per host in use
---@field watt? integer per watt that a host in use draws when idle
---@field soft_rule? integer per violation of a should rule of weight 1
---@field move? integer per move
---@field move_gib? integer per GiB carried
---@field owner_moves? integer per move of the owner with the most of them
---@field distance? integer per level of the failure domain that a move's ends do not share
---@field score? integer per point of score that a move misses

---@class skein.Resource something that VMs bring and hosts have room for, such as degrees
---@field unit string
---@field load fun(vm: skein.Vm): number? what it brings; nil keeps it where it is
---@field room? fun(host: skein.Host): number? what the host can still take; nil: it takes nothing
---@field relief? fun(host: skein.Host): number? how much of it must leave (goal "relieve")
---@field gain? fun(host: skein.Host): number? how much of a VM's load counts there (1 = all)

---No move takes a destination above a limit, counting all moves of the plan. Give `of` and `max`, or `load` and `room`.
---@class skein.Limit
---@field of? "cpu"|"mem"|"mem.used"|"temp" percent of the cores in use, of the memory committed, or of the memory needed; CPU temperature
---@field max? number|fun(host: skein.Host): number? the highest value of `of` that a destination may reach
---@field load? fun(vm: skein.Vm): number? how much of a custom resource the VM uses
---@field room? fun(host: skein.Host): number? how much more the host can take; negative if the host is above its limit
---@field unit? string of a custom resource, for messages
---@field code? string reason code of a refusal, like "CPU_LIMIT" (default: "LOAD")
---@field optional? boolean an unknown value does not block a move (default: it does)
---@field comfort? boolean the limit gives way if an `urgent` host cannot be relieved within it

---The cost of one host at a load in percent. Each function is sampled once, from 0 to 200 %. A move costs about 1000.
---@class skein.HostCost
---@field cpu? fun(percent: number): number by the cores in use
---@field mem? fun(percent: number): number by the memory committed to VMs

---One should rule for each value of the tag, named like "ha=db", about the VMs that have this value.
---@class skein.TagRule
---@field type "anti-affinity"|"affinity"
---@field tag string an empty name derives no rules
---@field scope? "host"|"domain" (default: host)
---@field weight? number (default: 1)

---@class skein.Objective
---@field limits? skein.Limit[] at most 8
---@field host_cost? skein.HostCost the search minimises the sum over all hosts
---@field exclude? fun(host: skein.Host): skein.Verdict? reject(...) if the host takes no VM; called once for each host
---@field tier? fun(vm: skein.Vm): number? if not all VMs can leave, higher tiers go first (goal "drain"; default: vm.priority)
---@field host_tier? fun(host: skein.Host): number? sources of higher tiers get moves and capacity first (goal "relieve")
---@field urgent? skein.Host|skein.Host[]|skein.Hosts sources whose VMs ignore cooldowns, moves_per_hour and `comfort` limits
---@field no_return? number seconds in which a VM does not return to its previous host, like duration("6h"); gives way as `comfort` limits do
---@field make_room? boolean VMs on hosts that are not sources may move to make room
---@field exchange? boolean sources may receive VMs from other sources (goal "drain")
---@field weights? skein.Weights
---@field resource? skein.Resource
---@field max_moves? integer of one plan; 0 is no bound
---@field at_once? integer moves that run at the same time, at most: 1 makes `order` strict
---@field min_gain? integer cost that each move must save (goal "balance")
---@field safety? percent of a host's capacity above which load costs (default 85)
---@field deadline? seconds from now, by when every move must have ended
---@field n_plus? integer hosts whose failure the rest must still carry
---@field copy_storage? boolean local disks may be copied
---@field effort? integer evaluations of the search at most
---@field wake? skein.Host|skein.Host[]|skein.Hosts hosts on standby that are woken in a first step, whatever follows
---@field awake? skein.Host|skein.Host[]|skein.Hosts hosts that are neither emptied nor put on standby
---@field among? skein.Host|skein.Host[]|skein.Hosts VMs move between these hosts only, and imbalance is theirs alone
---@field even? "cpu"|"mem" what imbalance is of: cores in use, or memory that is promised (default: half each)
---@field move_cost? fun(vm: skein.Vm): number? points that moving it costs beside the weights: what costs less leaves first
---@field order? fun(vm: skein.Vm): number? which moves happen first, as far as that is safe: those of the smallest number
---@field goal? "relieve"|"balance"|"consolidate"|"drain"|"enforce"|"secure" of this run, where it is not the policy's

---@class skein.Move
---@field vm skein.Vm
---@field from skein.Host
---@field to skein.Host
---@field step integer
---@field seconds number estimated
---@field downtime_ms number estimated
---@field mib integer to be carried

---@class skein.Why why a VM finds no host
---@field code string
---@field message string
---@field relax string the smallest change that would allow it

---@class skein.Plan
---@field moves skein.Moves
---@field standby skein.Hosts hosts that it puts on standby, where whoever carries it out can
---@field wake skein.Hosts hosts that it wakes
---@field steps integer
---@field seconds number
---@field imbalance_before percent
---@field imbalance_after percent
---@field hosts_used_before integer
---@field hosts_used_after integer
---@field hosts_freed integer
---@field violations_before integer of must rules
---@field violations_after integer
---@field cost_before integer
---@field cost_after integer
---@field relief_missing number of the objective's resource

---@class skein.Migration pause and bandwidth may only be lowered
---@field downtime_ms? integer
---@field bandwidth_mib_s? integer
---@field deadline_s? integer so long after it began it has ended, or is taken back
---@field auto_converge? boolean
---@field postcopy? boolean where the VM allows it: short for mode = "postcopy"
---@field mode? "precopy"|"postcopy"|"postcopy-after-precopy" post-copy where the VM allows it
---@field compression? "xbzrle" pages that are sent again are sent as differences
---@field parallel? integer connections; not with post-copy or compression
---@field answers? string|string[] where its guest accepts TCP connections, like "192.0.2.7:443": tried before and after

-- ---- tests (NAME_test.lua beside the policy)

---@param name string
---@param run fun()
function test(name, run) end

---@class skein.World
local World = {}
---@param changes table merged into the snapshot; hosts and VMs by name; `unknown` takes a value away; `like = NAME` copies one
---@return skein.World
function World:with(changes) end
---@param file string "keeper.lua", a policy beside the tests that guards
---@return skein.World
function World:guarded_by(file) end
---@param values table<string, any>
---@return skein.World
function World:params(values) end
---@param time string "2026-11-22T01:30:00Z"
---@return skein.World
function World:at(time) end
---@param n integer
---@return skein.World
function World:seed(n) end
---@return skein.World
function World:unchecked() end
function World:run() end

---@param what string|table "three-hosts", the name of fixtures/NAME.json, or a snapshot
---@return skein.World
function given(what) end

---@param hosts integer
---@param vms_per_host? integer
---@return table snapshot
function fleet(hosts, vms_per_host) end

unknown = {}
expect = {}
function expect.moves(n) end
function expect.no_moves() end
---@return { to: function, from: function, in_step: function, because: function, with: function }
function expect.move(vm) end
function expect.stays(vm) end
function expect.rejected(vm, host, code) end
function expect.allowed(vm, host) end
---A host is put on standby, or not.
function expect.standby(host) end
function expect.awake(host) end
---A host is woken, or not.
function expect.wake(host) end
function expect.sleeps(host) end
function expect.reason(part) end
function expect.waits(vm, approvers) end
---It moves, and waits for nobody.
function expect.permitted(vm) end
---"shutdown" or "suspend", by `unplaceable`.
function expect.offered(vm, what) end
function expect.note(key, value) end
function expect.healthy() end
function expect.failed(part) end
function expect.equal(have, want) end
