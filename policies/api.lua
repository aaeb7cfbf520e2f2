---@meta skein
-- api.lua: the policy API as LuaCATS annotations, for editors (lua-language-server) and docs/reference/lua.md.
-- This file is never run. See docs/how-to/write-policies.md. An unknown quantity is nil, never 0.

---@alias celsius number
---@alias mib integer
---@alias percent number
---@alias seconds number
---@alias duration number|string a number of seconds, or text such as "90s", "5m", "1h30m", "1d"

-- ---- the declaration

---@class skein.Param
---@field type "number"|"integer"|"percent"|"celsius"|"duration"|"boolean"|"string"|"choice"|"zone"
---@field default any the value that applies unless it is overridden
---@field min? any
---@field max? any
---@field unit? string
---@field doc? string
---@field main? boolean the console shows this parameter first
---@field choices? any[] the allowed values of the type "choice"

---@class skein.Window
---@field during? string several windows instead of `from`, `to` and `days`, such as "22:00-06:00; sat-sun 00:00-24:00"
---@field from? string the start time, such as "22:00"
---@field to? string the end time, such as "06:00"; a time before `from` is on the next day
---@field days? string the days on which the window opens, such as "mon-fri,sun"
---@field zone? string a time zone, such as "Europe/Berlin" or "+02:00" (default: "UTC")

---@class skein.Declaration
---@field name string a word of at most 63 letters, digits, _ and -
---@field api 2|1 use 2
---@field copy_storage? boolean without a trigger: the policy's migrations may copy local disks, unless the setting storage.local is "stay" or the VM's tag forbids it
---@field goal? "relieve"|"balance"|"consolidate"|"drain"|"enforce"|"secure" what the planner optimises (default: balance)
---@field class? "safety"|"drain"|"thermal"|"user"|"optimise" the priority of its plans when plans conflict (default: optimise)
---@field params? table<string, skein.Param>
---@field needs? string[] required fields, such as "host.temp.cpu"; the policy does not run while no host reports one of them
---@field schedule? skein.Window|skein.Window[]|fun(params: table): skein.Window|skein.Window[] when c.window is open (default: always)
---@field scope? table<string, string> tags that a VM must have to be moved
---@field cooldown? duration the minimum time between two migrations of a VM (default: "30m")
---@field guards? boolean|"rules" if true, its filter also applies to all policies that optimise; if true or "rules", its `rules` apply to all policies
---@field agreement? integer the number of consecutive evaluations that must propose moves before they become a plan (default: 1)
---@field hold? duration how long the policy must keep proposing moves before they become a plan (default: 0)
---@field min_gain? number the minimum ratio of a plan's benefit to the cost of its moves (default: the cluster's limit)
---@field moves_per_hour? integer the maximum number of moves per hour for this policy (default: the cluster's remaining budget)
---@field description? string

---@class skein.Policy
---@field name string
---@field params table<string, any>
---@field is_set fun(name: string): boolean returns true if an operator has set the parameter, even to its default
---@field allow? fun(c: skein.Context, vm: skein.Vm, host: skein.Host): any, ...: any decides whether the VM may run on the host, in every decision
---@field prefer? fun(c: skein.Context, vm: skein.Vm, host: skein.Host): any rates the host in points, or as "unknown", in every decision
---@field limits? fun(c: skein.Context): skein.Sum|skein.Sum[]|nil returns the sums that every decision keeps
---@field plan? fun(c: skein.Context) requests actions with `c:move`, `c:standby`, `c:wake`, `c:stop`, `c:start` and `c:run`
---@field trigger? fun(c: skein.Context): boolean, string?, string? returns whether to make a plan, the reason, and optionally a decision code such as "POSTPONED"
---@field sources? fun(c: skein.Context): skein.Host|skein.Host[]|skein.Hosts the hosts that VMs may leave (default: all)
---@field select? fun(c: skein.Context, host: skein.Host): skein.Vm|skein.Vm[]|skein.Vms the VMs that may leave this host (default: all)
---@field filter? fun(c: skein.Context, vm: skein.Vm, host: skein.Host): skein.Verdict|boolean|nil decides whether the VM may go to the host; nil accepts
---@field score? fun(c: skein.Context, vm: skein.Vm, host: skein.Host): number, string?, ...: any rates the destination from 0 (bad) to 100 (good), with a reason as text or as a format and its values
---@field objective? fun(c: skein.Context): skein.Objective returns the costs and limits for the planner
---@field rules? fun(c: skein.Context): skein.TagRule[] should rules that are derived from the tags of VMs
---@field accept? fun(c: skein.Context, plan: skein.Plan): boolean|skein.Verdict, string? decides whether to propose the finished plan
---@field permit? fun(c: skein.Context, move: skein.Move): skein.Verdict|boolean|nil allows or denies a move, or requires an approval for it; nil allows
---@field migration? fun(c: skein.Context, move: skein.Move): skein.Migration|nil returns the migration settings for a move
---@field unplaceable? fun(c: skein.Context, vm: skein.Vm, why: skein.Why): skein.Verdict|nil called if a VM must leave but no host can run it; returns shutdown(why), suspend(why) or reject(code, why)
---@field verify? fun(c: skein.Context, plan: skein.Plan, before: skein.Context, after: skein.Context): table<string, number>|nil returns named values that describe the plan's expected effect

---@class skein.Sum One entry of the hook `limits`. A string is a field's name.
---@field max number|string|table<string, number>|fun(host: skein.Host): any the highest sum
---@field load? number|string|fun(vm: skein.Vm): any what a VM adds (default: 1)
---@field per? string|fun(host: skein.Host): any "host" (default), "cluster", or what the hosts of one sum share
---@field each? string|fun(vm: skein.Vm): any what the VMs of one sum share
---@field used? string|fun(host: skein.Host): any the host's measured total
---@field name? string the unit, for messages

---Declare the policy. Call this function once per file, and define the hooks on the returned table.
---@param declaration skein.Declaration
---@return skein.Policy
function policy(declaration) end

-- ---- verdicts

---@class skein.Verdict

---Refuse a destination in `filter`, a move in `permit`, or a plan in `accept`.
---@param code string a reason code, such as "HOT_INLET"
---@param fmt? string|false the explanation for users, as a format for string.format
---@return skein.Verdict
function reject(code, fmt, ...) end

---Refuse a move in `permit`. This is an alias of `reject`.
---@return skein.Verdict
function deny(code, fmt, ...) end

---Allow a move in `permit`.
---@return skein.Verdict
function allow() end

---Require an approval for a move in `permit`. `approvers` is the name of an approval rule, the name of a user, or
---"approver" for any approver. A standing order cannot replace this approval. The plan waits for at most `timeout`.
---@param spec { approvers?: string, timeout?: duration, reason?: string }
---@return skein.Verdict
function wait(spec) end

---Suggest in `unplaceable` that the VM is shut down. The plan shows the suggestion, and users decide.
---@param why? string
---@return skein.Verdict
function shutdown(why) end

---Suggest in `unplaceable` that the VM is suspended to disk.
---@param why? string
---@return skein.Verdict
function suspend(why) end

---Convert a duration to seconds. For example, "1h30m" becomes 5400.
---@param text seconds|string
---@return number
function duration(text) end

---@class skein.Version Compares with `<` and `>` to another version or to text, and with `==` to another version.
---@field major integer
---@field minor integer
---@field number integer such as 9002001 for 9.2.1

---@param text any such as "9.2"
---@return skein.Version? # nil if the text is not a version
function version(text) end

---Load a module from the policy's directory, or a shipped module.
---@param name string a literal name; "lib.racks" is the file lib/racks.lua
---@return any
function require(name) end

---Print values with their contents, for `skein policy eval` and `skein policy show`. The output is not part of the plan.
function print(...) end

-- ---- the cluster state

---@class skein.Context
---@field now seconds the current Unix time
---@field taken_at seconds when the snapshot was taken
---@field cluster string
---@field seed integer
---@field policy string the name of the policy
---@field params table<string, any>
---@field hosts skein.Hosts all hosts, sorted by name
---@field vms skein.Vms all VMs; with api 2, without those that are shut off
---@field stopped_vms skein.Vms the VMs that are shut off or crashed
---@field why "placement"|"policy"|"return"|"request"|"drain"|"emergency"|"restart" the decision for which `allow`, `prefer` or `limits` is called
---@field goal string? if `why` is "policy": the goal of this plan, such as "consolidate", "balance" or "relieve" (of an overloaded host)
---@field memory table with api 2: lasts between evaluations
---@field window { open: boolean, ends_in?: seconds, starts_in?: seconds, ended_ago?: seconds } `ended_ago` is set for one day after a window
---@field utc skein.Date
---@field external table<string, number> the cluster's values from PromQL queries; a stale value is nil
---@field recent_moves skein.RecentMoves the running moves and those of the last hour, from all policies and users, but not those of the plan that is being built
---@field recent_failures skein.RecentMoves the migrations and starts that failed in the last hour; for a start, `from` equals `to`
---@field limits { total: integer, inflow_per_host: integer, outflow_per_host: integer, n_plus: integer, reserve: string, restarts: boolean } `restarts` is false if the reserve may sleep and no VM is protected
local Context = {}

---@alias skein.Date { year: integer, month: integer, day: integer, hour: integer, minute: integer, second: integer, weekday: string, text: string }

---Return the date and time in a time zone. The field `text` is always in UTC.
---@param zone? string a time zone, such as "Europe/Berlin" or "+02:00" (default: "UTC")
---@param time? seconds a Unix time (default: c.now)
---@return skein.Date
function Context:date(zone, time) end

---Return whether a time lies in one of the windows. For a text that is no window, return nil and a message.
---@param windows string such as "22-06" or "mon-fri 08:00-18:00; sat 09-13"
---@param zone? string a time zone, such as "Europe/Berlin" or "+02:00" (default: "UTC")
---@param time? seconds a Unix time (default: c.now)
---@return boolean?, string?
function Context:during(windows, zone, time) end

---Return the times at which the windows next open and next close, or nil if they never close.
---@param windows string as for `during`
---@param zone? string a time zone, such as "Europe/Berlin" or "+02:00" (default: "UTC")
---@param time? seconds a Unix time (default: c.now)
---@return seconds?, seconds?
function Context:next_window(windows, zone, time) end

---Request a migration in `plan`.
---@param vm skein.Vm
---@param hosts skein.Host|skein.Hosts|string|table a host, a host's name, or a list of these
---@param why? string a format for string.format
---@return skein.Host? # the chosen destination
function Context:move(vm, hosts, why, ...) end

---In `plan`, request that hosts are emptied and enter standby.
---@param hosts skein.Host|skein.Hosts|string|table a host, a host's name, or a list of these
---@param why? string a format for string.format
---@return boolean # whether any of the hosts qualifies
function Context:standby(hosts, why, ...) end

---In `plan`, request that hosts run. Hosts in standby wake, and no optimising policy puts the others into standby.
---@param hosts skein.Host|skein.Hosts|string|table a host, a host's name, or a list of these
---@param why? string a format for string.format
---@return boolean # whether any of the hosts qualifies
function Context:wake(hosts, why, ...) end

---In `plan`, request that running VMs shut down. The tag `power_policy` of each VM must list the policy. A VM that a user has started against the policy keeps running.
---@param vms skein.Vm|skein.Vms|table a VM, or a list of VMs
---@param why? string a format for string.format
---@return boolean # whether any of the VMs qualifies
function Context:stop(vms, why, ...) end

---Like `stop`, but `start` does not start the VMs again, and Skein keeps no room for them. VMs that this policy has stopped earlier qualify too.
---@param vms skein.Vm|skein.Vms|table a VM, or a list of VMs
---@param why? string a format for string.format
---@return boolean # whether any of the VMs qualifies
function Context:retire(vms, why, ...) end

---In `plan`, request that VMs start, on any host that can run them. Only the VMs that this policy has stopped qualify.
---@param vms skein.Vm|skein.Vms|table a VM, or a list of VMs
---@param why? string a format for string.format
---@return boolean # whether any of the VMs qualifies
function Context:start(vms, why, ...) end

---Like `start`, but also starts VMs that a user or the guest has shut down, or that have never run. The tag `power_policy` of each VM must list the policy. A VM stays off while it is on hold, or if another policy has stopped it.
---@param vms skein.Vm|skein.Vms|table a VM, or a list of VMs
---@param why? string a format for string.format
---@return boolean # whether any of the VMs qualifies
function Context:run(vms, why, ...) end

---In `plan`, return true once the condition has held in every evaluation for this long. Call it in each evaluation. The timer survives a leader change, and begins again after a gap in the evaluations.
---@param subject skein.Vm|skein.Host|string each subject has its own timer
---@param condition boolean? nil means unknown, which neither confirms nor ends the condition
---@param time seconds|string a duration such as "2h"
---@return boolean
function Context:sustained(subject, condition, time) end

---In `plan`, say when the policy will stop a running VM, or start a VM that it has stopped. `skein why` shows the time, and no optimising policy copies a disk shortly before the stop.
---@param vm skein.Vm
---@param time seconds a Unix time
function Context:announce(vm, time) end

---With api 2, return a day of an external value, such as "external.price".
---@param what string
---@return skein.History
function Context:history(what) end

---@param name string
---@return skein.Host?
function Context:host(name) end

---@param name string name or UUID
---@return skein.Vm?
function Context:vm(name) end

---Store a named value with the result of this evaluation.
---@param key string
---@param value any
function Context:note(key, value) end

---Record in the plan why the policy proposes nothing for a host or VM.
---@param what skein.Host|skein.Vm
---@param verdict skein.Verdict the result of reject(...)
function Context:refuse(what, verdict) end

---Return whether the remaining hosts could run all VMs after any `n` hosts fail.
---The check includes memory, vCPUs, huge pages and compatibility.
---If any host can enter standby, the check leaves out the VMs that no other host could run.
---@param n? integer up to 7; default: limits.n_plus
---@return boolean
function Context:survives(n) end

---Return the usual CPU load of the whole cluster, in cores, for the half-hour of the week that is `ahead` from now.
---If there is no data for that weekday, the result is the highest value at that time on any day.
---With no data at all, the result is nil.
---@param ahead? seconds|string such as "45m" (default: now)
---@param only_measured? boolean return nil if there is no data for that weekday
---@return number?
function Context:usual(ahead, only_measured) end

---Return the lowest and the highest usual CPU load of the week, in cores, or nil if there is no data.
---@return number?, number?
function Context:usual_range() end

---@class skein.Cpu
---@field cores number? the number of physical cores
---@field used number? cores in use
---@field free number?
---@field util percent?
---@field vcpus integer? vCPUs allocated to VMs
---@field capacity integer? vCPUs that can be allocated, including overcommit
---@field model string?
---@field psi percent? pressure: the share of time in which a task waited for a CPU
local Cpu = {}
---@return percent? util
function Cpu:pct() end

---@class skein.Memory
---@field total mib?
---@field reserved mib?
---@field used mib? as measured
---@field needed mib? used memory without caches (the VMs' usage plus the reserve); equal to `used` under memory pressure
---@field committed mib? memory allocated to VMs
---@field capacity mib? memory that can be allocated to VMs
---@field free mib? capacity that is not allocated
---@field util percent? `committed` as a share of `capacity`
---@field psi percent? pressure: the share of time in which a task waited for memory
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
---@field trend number? degrees per minute

---@class skein.Thermal The state of a host's cooling. The planner already keeps VMs away from hot hosts.
---@field state "ok"|"suspect"|"strained"|"overheating"|"failing"
---@field cause "none"|"sensor"|"cpu"|"fans"|"part"|"recovery"|"inlet"|"zone"|"last_reading" the evidence that decided the state
---@field reason string? the explanation for users, unless the state is "ok"
---@field zone string? the host's tag `cooling_zone`, or else its failure domain
---@field hot_air boolean a cooling failure affects the host
---@field justifies "migrate"|"power_off"|"stop_vms" the most harmful action that an emergency may take on the host
---@field probe_after number? the seconds in standby after which the host may wake to measure hot air again
---@field cpu_limit celsius the CPU temperature from which the host is overheating
---@field minutes_left number? the time until hot inlet air reaches its limit
---@field refill_cores number? the load that a host may take now, if it has overheated within the last hour
---@field fan percent? the speed of the fastest fan
---@field throttled percent? the share of time in which a CPU is throttled

---@class skein.Power
---@field watts number? the measured power; a projection adjusts it for the change in CPU usage
---@field idle number? watts without load, from the power curve
---@field model number? watts at this CPU usage, from the power curve
---@field can_wake boolean?
---@field wake_seconds integer?
---@field wakes_24h integer? wake-ups within the last 24 hours
---@field standby_allowed boolean?
---@field spare_voter boolean the host is a voter, but may enter standby because `c.limits.reserve` is "standby"
---@field standby_by string? for a host in standby: the policy that powered it down
---@field last_wake_proof seconds?

---@class skein.Projection The predicted state of a host after a move.
---@field cpu skein.Cpu
---@field mem skein.Memory
---@field temp skein.Temperature
---@field power skein.Power

---@class skein.Host
---@field name string
---@field state "up"|"cordoned"|"draining"|"maintenance"|"quarantine"|"standby"|"offline"|"unknown"
---@field tags table<string, string>
---@field failure_domain string?
---@field site string? policies move VMs only between hosts of the same site
---@field voter boolean?
---@field age seconds? the time since the host's last status update
---@field last_failure seconds? the Unix time at which the host's last outage ended; `c.now` during an outage
---@field cpu skein.Cpu
---@field mem skein.Memory
---@field temp skein.Temperature
---@field power skein.Power
---@field thermal skein.Thermal
---@field psi_io percent? pressure: the share of time in which a task waited for I/O
---@field net_mbps number? the traffic on the physical network interfaces, received plus sent, in Mbit/s
---@field numa { cores: number?, memory_mib: mib?, free_mib: mib? }[]? the NUMA nodes, as measured before the plan
---@field external table<string, number> the host's values from PromQL queries; a stale value is nil
---@field storage { name: string, shared: boolean?, free: mib?, total: mib? }[]?
---@field networks string[]?
---@field vms skein.Vms
---@field neighbours skein.Hosts the other hosts of its failure domain
---@field alerts { name: string, since: number?, labels: table<string, string> }[] the firing Alertmanager alerts that a standing order passes to this policy; `since` is a Unix time
---@field heat celsius? the same as temp.cpu
---@field qemu skein.Version?
---@field libvirt skein.Version?
---@field arch string?
---@field migration_mbps integer?
---@field implausible string? the reason why the host's data is considered invalid
local Host = {}

---Return the predicted state of the host after this VM arrives.
---The temperature rises by at least `vm.heat`, and by more if this host is cooled less well than the VM's source.
---@param vm skein.Vm
---@return skein.Projection
function Host:after(vm) end

---Return the predicted state of the host after this VM leaves.
---@param vm skein.Vm
---@return skein.Projection
function Host:without(vm) end

---Return the history of "cpu.util", "cpu.psi", "mem.used" (MiB), "mem.psi", "io.psi", "temp.inlet", "temp.outlet", "temp.cpu" or "power.watts".
---@param what string
---@return skein.History
function Host:history(what) end

---A history has one sample per minute, which is the mean of that minute.
---A cluster keeps 60 samples for a host, and 15 for a VM.
---With api 2, a longer window uses a day of half-hour means, except for pressures and VMs. "external.NAME" has only those.
---A method returns nil if less than half of its window has data.
---@class skein.History
local History = {}
---@param window seconds|string such as "5m"
---@return number?
function History:avg(window) end
---@param percent number the percentile; p(95, "5m") is the p95 of the last five minutes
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
---@return number? # the change per minute, from a least-squares fit
function History:trend(window) end
---@return seconds? # the age of the newest sample
function History:age() end
---Return true if every sample in the period exists and is above the limit.
---@param limit number
---@param time seconds|string
---@return boolean
function History:above(limit, time) end
---Apply hysteresis. After the value reaches `high`, the result is false until the value has stayed below `low` for `time`.
---@param high number
---@param low number
---@param time seconds|string
---@return boolean
function History:settled(high, low, time) end

---Call `History:settled` on a host's history, and cache the result per host.
---Use this function in filters, which run for every pair of VM and host.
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
---@field priority integer from 0 to 1000 (default: 50)
---@field tags table<string, string>
---@field vcpus integer?
---@field cpu { vcpus: integer?, used: number?, util: percent?, steal: percent?, psi: percent? } `steal` is the share of time in which a vCPU waited for a host CPU
---@field mem { max: mib?, used: mib?, psi: percent? }
---@field io number? the disk throughput, read plus written, in MiB/s
---@field iops number? disk requests per second, reads plus writes
---@field psi_io percent? pressure: the share of time in which a thread of the VM waited for I/O
---@field net_mbps number? the network throughput, received plus sent, in Mbit/s
---@field external table<string, number> the VM's values from PromQL queries; a stale value is nil
---@field heat celsius? the VM's estimated contribution to its host's CPU temperature
---@field dirty_rate number? the rate at which the guest dirties memory, in MiB/s
---@field wset mib? the working set: memory that the guest writes repeatedly
---@field storage string[]?
---@field networks string[]?
---@field local_disk mib?
---@field machine string?
---@field cpu_model string?
---@field devices { type: string, migratable: boolean }[]
---@field blockers string[]?
---@field movable boolean true if nothing about the VM itself prevents a migration
---@field persistent boolean?
---@field autostart boolean?
---@field last_move seconds?
---@field moves_24h integer?
---@field hold_until seconds?
---@field starting boolean true if the VM is new, shut off or on a failed host, so that `filter` is asked about a start and not about a live migration
---@field idle_for seconds? for how long the running VM has used less than 0.1 cores in every minute; 0 while it is busy, and nil if that is unknown
---@field stopped_at seconds? for a VM that is shut off: the Unix time of its shutdown; nil after a crash, or if Skein has never seen it run
---@field stopped_by string? for a VM that is shut off: the policy that shut it down
---@field postcopy_allowed boolean?
local Vm = {}

---Return the hosts that can run this VM if no other VM moves. The policy's `filter` is not applied.
---@param options? { n_plus?: boolean } `n_plus = false` skips the check of the N+k reserve, which is slow in a large cluster
---@return skein.Hosts
function Vm:destinations(options) end

---Return the predicted duration of a migration to this host, without concurrent migrations and without copying disks.
---@param host skein.Host
---@return seconds? # nil if the VM's host or size is unknown
function Vm:seconds_to(host) end

---Return the history of "cpu.used".
---@param what string
---@return skein.History
function Vm:history(what) end

-- Lists of hosts, VMs and moves: what gives a list or an element of it stands with each kind, since editors do not
-- carry a type through a common one.

---@class skein.Hosts: skein.List
---@field [integer] skein.Host
---@field where fun(self: skein.Hosts, spec: table|fun(host: skein.Host): any): skein.Hosts the elements that have these field values, or for which the function returns true
---@field sort_by fun(self: skein.Hosts, key: string|(fun(host: skein.Host): any), order?: "asc"|"desc"): skein.Hosts sorts by a field such as "temp.cpu"; a leading "-" or "desc" reverses the order; unknown values come last
---@field take fun(self: skein.Hosts, n: integer): skein.Hosts the first n
---@field first fun(self: skein.Hosts, spec?: table|function): skein.Host?
---@field max fun(self: skein.Hosts, key: string|fun(host: skein.Host): any): number?, skein.Host the largest known value and its element; both are nil if no value is known
---@field min fun(self: skein.Hosts, key: string|fun(host: skein.Host): any): number?, skein.Host the smallest known value and its element; both are nil if no value is known

---@class skein.Vms: skein.List
---@field [integer] skein.Vm
---@field where fun(self: skein.Vms, spec: table|fun(vm: skein.Vm): any): skein.Vms the elements that have these field values, or for which the function returns true
---@field sort_by fun(self: skein.Vms, key: string|(fun(vm: skein.Vm): any), order?: "asc"|"desc"): skein.Vms sorts by a field such as "cpu.used"; a leading "-" or "desc" reverses the order; unknown values come last
---@field take fun(self: skein.Vms, n: integer): skein.Vms the first n
---@field first fun(self: skein.Vms, spec?: table|function): skein.Vm?
---@field max fun(self: skein.Vms, key: string|fun(vm: skein.Vm): any): number?, skein.Vm the largest known value and its element; both are nil if no value is known
---@field min fun(self: skein.Vms, key: string|fun(vm: skein.Vm): any): number?, skein.Vm the smallest known value and its element; both are nil if no value is known
---@field movable fun(self: skein.Vms): skein.Vms the VMs that can be migrated

---@class skein.Moves: skein.List
---@field [integer] skein.Move
---@field where fun(self: skein.Moves, spec: table|fun(move: skein.Move): any): skein.Moves
---@field first fun(self: skein.Moves): skein.Move?

---@class skein.RecentMove
---@field policy string?
---@field class string?
---@field from string? a host's name
---@field to string?
---@field at seconds the Unix time at which the move ended, or `c.now` if it is still running

---@class skein.RecentMoves: skein.List
---@field [integer] skein.RecentMove
---@field where fun(self: skein.RecentMoves, spec: table|fun(m: skein.RecentMove): any): skein.RecentMoves
---@field max fun(self: skein.RecentMoves, key: string): number?, skein.RecentMove?

---In these methods, a key is a function or a field name such as "temp.cpu". The key "load" is short for "cpu.util".
---@class skein.List
local List = {}

---@param spec? table|fun(o: any): any with api 2, counts only the matching elements
---@return integer
function List:count(spec) end
---@param key string|fun(o: any): any
---@return any # a list of the known values
function List:map(key) end
---@param key string|fun(o: any): any
---@return table # a list of elements for each known value; a host is represented by its name
function List:group_by(key) end
---@param key string|fun(o: any): any
---@return number? # the sum, or nil if any value is unknown
function List:sum(key) end
---@param key string|fun(o: any): any
---@return number? # the mean, or nil if any value is unknown
function List:mean(key) end
---@param key string|fun(o: any): any
---@return number? # the mean absolute deviation
function List:deviation(key) end
---@return string # the comma-separated names; a list of more than ten is shortened to nine and a count
function List:names() end
---@return boolean
function List:contains(o) end
---@param spec table|fun(o: any): any
---@return boolean
function List:any(spec) end
---@param spec table|fun(o: any): any
---@return boolean
function List:all(spec) end

-- ---- objectives and plans

---@class skein.Weights The costs that the planner minimises. An omitted weight is 0. Without any weights, the goal's defaults apply.
---@field imbalance? integer per 0.1 % of imbalance
---@field overload? integer per thousandth of a core, or MiB, above `safety`
---@field ratio? integer per MiB by which a host's free memory falls short of its free vCPUs, at the cluster's ratio of memory per vCPU
---@field host_used? integer per host in use
---@field watt? integer per watt that a host in use draws when idle
---@field soft_rule? integer per violation of a should rule of weight 1
---@field move? integer per move
---@field move_gib? integer per GiB transferred
---@field owner_moves? integer per move of the owner whose VMs move most
---@field distance? integer per level of the failure domain in which source and destination differ
---@field score? integer per point by which a move's score is below the maximum

---@class skein.Resource A custom resource that VMs consume and hosts provide, such as degrees of temperature headroom.
---@field unit string
---@field load fun(vm: skein.Vm): number? the amount that the VM consumes; with nil, the VM does not move
---@field room? fun(host: skein.Host): number? the host's remaining capacity; with nil, the host accepts no VMs
---@field relief? fun(host: skein.Host): number? the amount that must leave the host (goal "relieve")
---@field gain? fun(host: skein.Host): number? the factor that is applied to a VM's load on this host

---No move takes a destination above a limit, counting all moves of the plan. Give `of` and `max`, or `load` and `room`.
---@class skein.Limit
---@field of? "cpu"|"mem"|"mem.used"|"temp" percent of the cores in use, of the memory committed, or of the memory needed; CPU temperature
---@field max? number|fun(host: skein.Host): number? the highest value of `of` that a destination may reach
---@field load? fun(vm: skein.Vm): number? how much of a custom resource the VM uses
---@field room? fun(host: skein.Host): number? how much more the host can take; negative if the host is above its limit
---@field unit? string of a custom resource, for messages
---@field code? string reason code of a refusal, like "CPU_LIMIT" (default: "LOAD")
---@field advice? string how users can change the limit, like "raise the parameter cpu_limit"; part of a refusal's advice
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
---@field max_pressure? integer CPU or memory pressure, in percent, from which a host is not a fit destination
---@field empty_spares? boolean a plan that puts hosts in standby also empties the hosts that stay awake for `n_plus`
---@field make_room? boolean VMs on hosts that are not sources may move to make room
---@field exchange? boolean sources may receive VMs from other sources (goal "drain")
---@field weights? skein.Weights
---@field resource? skein.Resource
---@field max_moves? integer the maximum number of moves in a plan; 0 means no limit
---@field at_once? integer the maximum number of concurrent moves; with 1, `order` is followed strictly
---@field min_gain? integer cost that each move must save (goal "balance")
---@field safety? percent the share of a host's capacity above which load counts as overload (default: 85)
---@field deadline? seconds the time from now within which all moves must finish
---@field n_plus? integer the number of host failures that the cluster must still tolerate
---@field copy_storage? boolean local disks may be copied
---@field effort? integer the maximum number of evaluations in the search
---@field wake? skein.Host|skein.Host[]|skein.Hosts hosts in standby to wake in the first step, even if no VM moves to them
---@field awake? skein.Host|skein.Host[]|skein.Hosts hosts that are neither emptied nor put on standby
---@field emergency? boolean the plan responds to a cooling failure (class "thermal"): VMs move as in a drain, also into hot air, and `stop` and `start` apply if nothing else is planned
---@field standby? skein.Host|skein.Host[]|skein.Hosts hosts to power down if they are empty at the end of the plan; requires `emergency`
---@field stop? skein.Vm|skein.Vm[]|skein.Vms VMs to shut down; requires the class "safety" or `emergency`, and the VM tag `power_policy`
---@field start? skein.Vm|skein.Vm[]|skein.Vms VMs to start, on any host that can run them, with the same requirements as `stop`
---@field among? skein.Host|skein.Host[]|skein.Hosts restricts the moves and the imbalance to these hosts
---@field even? "cpu"|"mem" balances CPU usage or allocated memory (default: both equally)
---@field move_cost? fun(vm: skein.Vm): number? an extra cost for moving this VM; cheaper VMs are preferred
---@field order? fun(vm: skein.Vm): number? moves with smaller numbers run first, if that is safe
---@field goal? "relieve"|"balance"|"consolidate"|"drain"|"enforce"|"secure" overrides the policy's goal for this evaluation

---@class skein.Move
---@field vm skein.Vm
---@field from skein.Host
---@field to skein.Host
---@field step integer
---@field seconds number estimated
---@field downtime_ms number estimated
---@field mib integer the amount of data to transfer

---@class skein.Why The reason why no host can run a VM.
---@field code string
---@field message string
---@field relax string the smallest change that would allow the move

---@class skein.Plan
---@field moves skein.Moves
---@field standby skein.Hosts the hosts that the plan puts into standby, if power management is available
---@field wake skein.Hosts the hosts that the plan wakes
---@field steps integer
---@field seconds number
---@field imbalance_before percent
---@field imbalance_after percent
---@field hosts_used_before integer
---@field hosts_used_after integer
---@field hosts_freed integer
---@field violations_before integer the number of violations of mandatory rules
---@field violations_after integer
---@field cost_before integer
---@field cost_after integer
---@field relief_missing number the amount of the objective's resource that the plan fails to relieve

---@class skein.Migration The settings of one migration. A policy can only lower the downtime and the bandwidth.
---@field downtime_ms? integer
---@field bandwidth_mib_s? integer
---@field deadline_s? integer the migration is aborted if it takes longer than this many seconds
---@field auto_converge? boolean
---@field postcopy? boolean short for mode = "postcopy"
---@field mode? "precopy"|"postcopy"|"postcopy-after-precopy" post-copy is used only if the VM allows it
---@field compression? "xbzrle" compresses pages that are sent more than once
---@field parallel? integer the number of connections; incompatible with post-copy and compression
---@field answers? string|string[] TCP addresses of the guest, such as "192.0.2.7:443", to probe before and after the migration

-- ---- tests (NAME_test.lua next to the policy)

---@param name string
---@param run fun()
function test(name, run) end

---@class skein.World
local World = {}
---@param changes table values to merge into the snapshot, with hosts and VMs by name; `unknown` removes a value, and `like = NAME` copies a host or VM
---@return skein.World
function World:with(changes) end
---@param file string a guard policy in the same directory as the tests, such as "keeper.lua"
---@return skein.World
function World:guarded_by(file) end
---@param values table<string, any>
---@return skein.World
function World:params(values) end
---@param time string such as "2026-11-22T01:30:00Z"
---@return skein.World
function World:at(time) end
---@param n integer
---@return skein.World
function World:seed(n) end
---@return skein.World
function World:unchecked() end
---Activate other policies, which are shipped or next to the tests.
---@return skein.World
function World:beside(...) end
---@param values table the contents of `c.memory`
---@return skein.World
function World:memory(values) end
---@return any
function World:run() end
---Plan a drain of the named hosts.
function World:drain(...) end
---Plan the restart of the VMs of the named hosts.
function World:fail(...) end
---@param request? table a new VM, with `vcpus`, `memory_mib`, `tags`, `owner`, `name` or `count`
function World:place(request) end

---@param what string|table a snapshot, or the NAME of a file fixtures/NAME.json, such as "three-hosts"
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
---Assert that the new VMs get these hosts, one for each VM. Without arguments, any host will do.
function expect.placed(...) end
function expect.not_placed(text) end
---Assert that this many VMs move against a policy.
function expect.overrides(n) end
---@return { to: function, from: function, in_step: function, because: function, with: function }
function expect.move(vm) end
function expect.stays(vm) end
function expect.rejected(vm, host, code) end
function expect.allowed(vm, host) end
---Assert that the plan puts the host into standby.
function expect.standby(host) end
---Assert that the plan does not put the host into standby.
function expect.awake(host) end
---Assert that the plan wakes the host.
function expect.wake(host) end
---Assert that the plan does not wake the host.
function expect.sleeps(host) end
function expect.reason(part) end
function expect.waits(vm, approvers) end
---Assert that the VM moves without an additional approval.
function expect.permitted(vm) end
---Assert that `unplaceable` suggests "shutdown" or "suspend" for the VM.
function expect.offered(vm, what) end
---Assert that the plan shuts the VM down.
function expect.shutdown(vm) end
---Assert that the plan starts the VM.
---@return { to: function, from: function }
function expect.start(vm) end
---Assert that the plan has this number of actions of all types.
function expect.actions(n) end
function expect.note(key, value) end
function expect.healthy() end
function expect.failed(part) end
function expect.equal(have, want) end
