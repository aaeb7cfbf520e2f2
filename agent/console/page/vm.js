/** One VM: why it is where it is, where else it could be and why not, its tags and its history. */
import { isShutOff, whyPath } from './actions.js'
import { agentTime, callBehind, vmNames, vmsOf } from './api.js'
import { chartsOf } from './charts.js'
import { copiesCard, readCopies } from './copies.js'
import { destinationsCard } from './destinations.js'
import { h } from './dom.js'
import { memory, quantity } from './format.js'
import { haOfHost, protectionCard } from './ha.js'
import { holdCard, readHolds } from './holds.js'
import { actionsOf } from './measures.js'
import { badge, card, figures, hostLink, reasonList, table } from './parts.js'
import { tagCard, tagsOf } from './tags.js'
import { readTimeline, timelineOf } from './timeline.js'

/** @typedef {import('./types.js').View} View @typedef {import('./types.js').Vm} Vm */

/** For this long after a migration, the source may have reported the VM as gone before the destination has reported it. */
const SETTLING = 8000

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
  const found = (await vmsOf(listed.host)).find(isIt)
  const vm = shown = found ?? { ...listed, state: 'migrating' } // it has just left that host
  const settling = (inTransit || !found) && 'The destinations appear when the migration has settled.'
  const obstacle = vm.availability && !isShutOff(vm) ? `The VM cannot migrate, because ${vm.host} does not report it.` : settling
  const why = callBehind(whyPath(vm), undefined, view.redraw)
  const [tags, ha, holds, charts, kept] = await Promise.all([tagsOf(vm.uuid, vm.tags), haOfHost(vm.host), readHolds().catch(() => []),
    chartsOf(view, { kind: 'vm', name: vm.uuid }), vm.local_disk_mib ? readCopies() : []])
  const copies = kept.filter(isIt)
  const record = ha?.vms.find(isIt)
  return [
    h('h1', {}, h('bdi', {}, vm.name), ' ', badge(vm.availability ?? vm.state)),
    figures([['Cores in use', quantity(vm.cpu_used_cores, `of ${vm.vcpus ?? '?'}`)], ['Memory', memory(vm.memory_mib)], ['Owner', vm.owner ?? 'unknown']]),
    card(['Why this VM is on ', hostLink(vm.host)], reasonList(why)),
    h('div', {}, record && protectionCard(record, view)),
    obstacle ? card('Destinations', h('p', {}, obstacle)) : destinationsCard(view, vm, why, copies),
    charts,
    h('div', {}, vm.disk_images && diskCard(vm.disk_images)),
    copiesCard(view, copies),
    holdCard(vm, holds, view),
    tagCard(view, 'vm', vm.uuid, tags),
    timelineOf('History', timeline),
  ]
}
