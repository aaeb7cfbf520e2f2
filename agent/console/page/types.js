/**
 * What the API answers, as far as the pages look at it; docs/openapi.json has the whole.
 *
 * @typedef {object} Host
 * @property {string} name
 * @property {string} state
 * @property {boolean} alive
 * @property {number | null} [age_seconds] since its last report
 * @property {string} [failure_domain]
 * @property {number} [vms]
 * @property {boolean} [planner]
 * @property {boolean} [voter]
 * @property {{cores?: number, used_cores?: number, model?: string}} [cpu]
 * @property {{total_mib?: number, used_mib?: number, allocated_mib?: number, capacity_mib?: number}} [memory]
 * @property {{cpu_celsius?: number, cpu_max_celsius?: number, inlet_celsius?: number, inlet_max_celsius?: number}} [temperature]
 * @property {{state?: string, reason?: string, air?: string}} [thermal] absent if the state is ok
 * @property {Record<string, string>} [tags]
 * @property {{watts?: number, curve_watts?: number[], can_wake?: boolean, wake_seconds?: number, last_wake_proof?: string, stays_awake?: string}} [power]
 *
 * @typedef {object} Vm
 * @property {string} name
 * @property {string} uuid
 * @property {string} host
 * @property {string} [availability] 'down', or 'unknown' if its host is unreachable
 * @property {string} state
 * @property {{next?: {code: string, message: string}}} [desired]
 * @property {boolean} [protected]
 * @property {boolean} [restartable] added by the page
 * @property {string} [owner]
 * @property {number} [vcpus]
 * @property {number} [cpu_used_cores]
 * @property {number} [memory_mib]
 * @property {string[]} [blockers]
 * @property {(string | {type: string, migratable?: boolean})[]} [devices]
 * @property {string} [manager]
 * @property {Record<string, string>} [tags]
 * @property {string} [refused] why a policy cannot move it off a hot or draining host; added by the page
 * @property {string} [hold_until]
 * @property {string} [last_move]
 * @property {number} [local_disk_mib]
 * @property {boolean} [drain_copies_disks]
 * @property {{target?: string, path?: string, pool?: string, capacity_mib: number, allocated_mib: number, pool_free_mib?: number}[]} [disk_images]
 *
 * @typedef {object} Action
 * @property {string} id
 * @property {string} type
 * @property {string} vm
 * @property {string} uuid
 * @property {string} from
 * @property {string} to
 * @property {string} [host]
 * @property {string} [definition] the XML of a new VM
 * @property {string} [carrier] the manager that is asked for it
 * @property {string} reason
 * @property {{ms: number, downtime_ms: number, mib: number}} [estimate]
 * @property {{host: string, cost?: number, message?: string}[]} [alternatives]
 * @property {number} [hosts_fit]
 * @property {{downtime_ms?: number | null, tls?: boolean, rdma?: boolean, zstd_level?: number, compression?: string | null, parallel?: number, mode?: string, copy_storage?: string | null, concurrent?: number, accept_loss?: string[]}} [parameters]
 * @property {{disk: string, path: string, mib: number, deleted: boolean, unchanged_mib?: number, full_copy_reason?: string}[]} [files]
 * @property {string[]} [overrides]
 *
 * @typedef {{vms: number, used_cores: number | null, memory_mib: number, vcpus: number}} Load
 *
 * @typedef {{vm: string | null, host: string | null, code: string, message: string, relax?: {text?: string} | null}} Refusal
 *
 * @typedef {object} PlanBody
 * @property {{hosts: string[], makespan_ms: number, mib: number, wait_ms?: number}} [operation]
 * @property {string} class
 * @property {string} reason
 * @property {{name: string | null} | null} [policy]
 * @property {{actions: Action[]}[]} steps
 * @property {{text: string, vms: string[]}[]} [cautions]
 * @property {Refusal[]} refused
 * @property {{makespan_ms?: number, assumed_link_mbps?: number, transfer_notes?: string[], hosts?: {host: string, before: Load, after: Load}[]}} [predicted]
 *
 * @typedef {{percent?: number, remaining_mib?: number, eta_ms?: number, phase?: string}} Progress
 *
 * @typedef {object} Result
 * @property {string} action
 * @property {string} state
 * @property {string | null} message
 * @property {string | null} ended_at
 * @property {number | null} duration_ms
 * @property {number | null} downtime_ms
 * @property {number | null} [transferred_mib]
 * @property {number} [saved_mib]
 *
 * @typedef {{state: string, code: string, message: string, remedy: string | null, plan: string | null}} WorkProgress
 * @typedef {{code: string, message: string, remedy: string | null, host?: string | null}} Warning
 *
 * @typedef {object} Plan
 * @property {string} id
 * @property {string} digest
 * @property {string} state
 * @property {string | null} [state_reason]
 * @property {string} made_at
 * @property {string | null} [expires_at]
 * @property {PlanBody} body
 * @property {{person: string, verdict: string, at: string, expires_at?: string, ticket?: string | null, reason?: string | null}[]} approvals
 * @property {Result[]} results
 * @property {Record<string, Progress>} progress
 * @property {WorkProgress} [plan_progress]
 * @property {{open: boolean, message: string | null, ticket?: string | null, delay?: {until: string, reason: string} | null, later_plans?: boolean, barred?: string[], return?: {hosts: string[], plans: number}}} [gate]
 * @property {string[]} [differs]
 * @property {boolean} [definitions_withheld]
 * @property {string | null} [author]
 * @property {{actions: number, steps: number, duration_ms: number, stopped_vms: number, longest_downtime_ms: number | null, effects: {code: string, message: string}[], warnings: Warning[]}} [impact] absent if the leader is older than 0.8
 * @property {Origin[]} [origins]
 *
 * @typedef {{person: string | null, text: string}} Origin the drain, restore or rolling update behind a plan
 *
 * @typedef {object} PlanSummary
 * @property {string} id
 * @property {string} state
 * @property {string} class
 * @property {string} reason
 * @property {number} actions
 * @property {number} [succeeded]
 * @property {number} [failed]
 * @property {string | null} policy
 * @property {string | null} [author]
 * @property {string[]} [vms] the first few
 * @property {WorkProgress} [progress]
 * @property {Origin[]} [origins]
 * @property {string} changed_at
 * @property {string} made_at
 *
 * @typedef {{code: string, severity: string, message: string, about?: string, remedy?: string, extent?: number, hosts?: string[], cause?: {code: string, about: string}, acknowledged?: Acknowledgement, returned?: Acknowledgement, cooling?: Cooling, next_step?: NextStep}} Finding
 * @typedef {{code: string, message: string, detail: string | null, plan?: string, host?: string, policy?: string, freeze?: string}} NextStep
 * @typedef {{person: string, until: string, comment: string, because?: string}} Acknowledgement
 *
 * @typedef {{zone: string, vms: number, unreachable_hosts?: number, minutes_left?: number, evacuation_minutes?: number, inlet_celsius?: number, limit_celsius?: number, celsius_per_minute?: number}} Cooling
 *
 * @typedef {object} Status
 * @property {string} cluster
 * @property {string} host
 * @property {number} vms
 * @property {string | null} [idle_reason]
 * @property {Finding[]} health
 * @property {{at_risk?: number}} [ha]
 * @property {{vm: string, from: string, to: string, plan: string, action: string, type?: string, state: string, percent?: number}[]} in_flight
 * @property {{host: string} | null} planner
 * @property {{refused?: Refusal[] | null}[]} [policies]
 * @property {boolean} [stale] no leader has answered
 *
 * @typedef {object} Fleet
 * @property {Status} status
 * @property {import('./rights.js').Rights} rights
 * @property {Host[]} hosts
 * @property {Vm[]} vms with what tiles show of them; in a large fleet perhaps only those that cannot move
 * @property {string} unread why there are no plans; '' when they were read
 * @property {string} lacks why not all VMs are there; '' when they are
 * @property {boolean} [isOutdated] the last refresh has failed
 * @property {PlanSummary[]} plans
 * @property {Plan[]} open those that have not ended
 *
 * @typedef {{host: Host, vms: Vm[], count: number, stay: number, leave: number, arrive: number}} Tile
 * A host with its part of Fleet.vms; count has the others, too.
 *
 * @typedef {{fleet: Fleet, session: import('./sign.js').Session, argument: string, room: number, refresh: () => Promise<void>, redraw: () => void}} View
 * room is the page's width in pixels, where a rem has 16; refresh asks the agent again, and resolves when the page shows the result; redraw draws the same fleet again.
 */
export {}
