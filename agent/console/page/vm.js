/** One VM: why it is where it is, where else it could be and why not, its tags and its history. */
import { isShutOff } from './actions.js'
import { agentTime, call, vmNames, vmsOf } from './api.js'
import { chartsOf } from './charts.js'
import { destinationsCard } from './destinations.js'
import { h } from './dom.js'
import { memory, quantity, sentence, time } from './format.js'
import { haOfHost, protectionCard } from './ha.js'
import { holdCard, readHolds } from './holds.js'
import { actionsOf, isHeld, keeps, withRefusals } from './measures.js'
import { badge, card, figures, hostLink, planLink, table } from './parts.js'
import { tagCard, tagsOf } from './tags.js'
import { readTimeline, timelineOf } from './timeline.js'

/** @typedef {import('./types.js').View} View @typedef {import('./types.js').Vm} Vm @typedef {{code: string, message: string, plan: string | null}} Reason */

/** For this long after a migration, the source may have reported the VM as gone before the destination has reported it. */
const SETTLING = 8000

/**
 * Says whether the VM should run, and until or from when.
 * @param {Vm & {desired?: {state: string, source: string, by?: string, starts_at?: string, stops_at?: string, runs_until?: string, is_due?: boolean, awaits_host?: boolean}}} vm
 */
function desiredText({ desired, host }) {
  if (!desired) return undefined
  if (desired.state === 'off') return 'This VM stays off until a user starts it.'
  if (desired.state === 'running') {
    if (desired.awaits_host) return `This VM was running when ${host} failed, and starts when that host is in service again.`
    if (desired.runs_until) return `No policy stops this VM before ${time(desired.runs_until)}, because a user has started it for that time.`
    if (desired.stops_at) return `This VM should run. Its next stop is at ${time(desired.stops_at)}.`
    return 'This VM should run.'
  }
  if (desired.is_due) return 'The cause of this VM\'s shutdown has ended, so Skein starts it as soon as it can.'
  if (desired.source === 'cluster') return 'This VM starts with the cluster.'
  if (desired.source === 'drain') return `A drain has stopped this VM, which starts when ${desired.by} is in service again.`
  if (desired.starts_at) return `Policy ${desired.by} has stopped this VM, and starts it at ${time(desired.starts_at)}.`
  return `Policy ${desired.by} has stopped this VM, which starts when the policy asks for that, or is switched off.`
}

/** @param {Vm} vm @param {Reason[] | undefined} reasons of the leader @param {import('./types.js').Plan[]} plans that have not ended and involve it */
function whyHere(vm, reasons, plans) {
  return card(['Why this VM is on ', hostLink(vm.host)],
    h('p', {}, reasons ? reasons.length === 0 && 'No migration or start of this VM is on record.' : 'The leader is not responding.'),
    h('div', {}, (reasons ?? []).map(({ code, message, plan }) => h('p', { 'data-code': code }, sentence(message), plan && [' (', planLink(plan, 'plan'), ')']))),
    plans.map((plan) => h('p', {}, badge(plan.state), ' ', planLink(plan.id, plan.body.reason || plan.id))),
    isHeld(vm) && h('p', {}, `Policies leave this VM in place until ${time(vm.hold_until)}, because of a hold or a recent manual migration. You can still migrate it.`),
    keeps(vm) && h('p', { class: 'warning' }, `⚑ This VM cannot move: ${keeps(vm)}.`))
}

/** @param {NonNullable<Vm['disk_images']>} disks */
function diskCard(disks) {
  return card('Disks', table(['Disk', 'Size', 'Used', 'Pool', 'Free in the pool'], disks.map((disk) => [
    disk.target, memory(disk.capacity_mib), memory(disk.allocated_mib), disk.pool, memory(disk.pool_free_mib)])))
}

/** The last VM that was shown, for the moment in which neither host lists it. @type {Vm | undefined} */
let shown

/** @param {View} view */
export async function vmPage(view) {
  const { fleet, argument } = view
  /** @param {{uuid: string}} one */
  const isIt = (one) => one.uuid === argument
  const timeline = await readTimeline(`vm=${encodeURIComponent(argument)}`)
  const moves = timeline instanceof Error ? [] : timeline.filter((entry) => entry.event === 'migrate')
  const plans = fleet.open.filter((plan) => actionsOf(plan).some(isIt))
  const inTransit = plans.some((plan) => plan.state !== 'PENDING_APPROVAL' && plan.results.length > 0) || agentTime() - Date.parse(moves[0]?.at ?? '') < SETTLING
  const listed = fleet.vms.find(isIt) ?? (await vmNames()).find(isIt) ?? (inTransit && shown && isIt(shown) ? shown : undefined)
  if (!listed && moves.length > 0) return [h('h1', {}, h('bdi', {}, moves[0]?.vm)), h('p', {}, inTransit ? 'The VM is migrating.' : 'No host reports this VM now.'), timelineOf('History', timeline)]
  if (!listed) return [h('h1', {}, 'VM'), h('p', {}, fleet.lacks || 'The cluster has no VM with this UUID.')]
  const found = withRefusals(await vmsOf(listed.host), fleet).find(isIt)
  const vm = shown = found ?? { ...listed, state: 'migrating' } // it has just left that host
  const settling = (inTransit || !found) && 'The destinations appear when the migration has settled.'
  const obstacle = vm.availability && !isShutOff(vm) ? `The VM cannot migrate, because ${vm.host} does not report it.` : settling
  const [{ reasons }, tags, ha, holds, charts] = await Promise.all([call(`/v1/vms/${vm.uuid}/why`).catch(() => ({})), tagsOf(vm.uuid, vm.tags), haOfHost(vm.host), readHolds().catch(() => []),
    chartsOf(view, { kind: 'vm', name: vm.uuid })])
  const record = ha?.vms.find(isIt)
  return [
    h('h1', {}, h('bdi', {}, vm.name), ' ', badge(vm.availability ?? vm.state)),
    figures([['Cores in use', quantity(vm.cpu_used_cores, `of ${vm.vcpus ?? '?'}`)], ['Memory', memory(vm.memory_mib)], ['Owner', vm.owner ?? 'unknown']]),
    h('div', {}, desiredText(vm) && h('p', {}, desiredText(vm))),
    whyHere(vm, reasons, plans),
    h('div', {}, record && protectionCard(record, view)),
    obstacle ? card('Destinations', h('p', {}, obstacle)) : destinationsCard(view, vm),
    charts,
    h('div', {}, vm.disk_images && diskCard(vm.disk_images)),
    holdCard(vm, holds, view),
    tagCard(view, 'vm', vm.uuid, tags),
    timelineOf('History', timeline),
  ]
}
