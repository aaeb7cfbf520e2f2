/** One VM: why it is where it is, where else it could be and why not, its tags and its history. */
import { agentTime, callSeldom, vmNames, vmsOf } from './api.js'
import { h } from './dom.js'
import { byName, count, memory, quantity, sentence, time } from './format.js'
import { actionsOf, isHeld, keeps, withRefusals } from './measures.js'
import { badge, card, figures, hostLink, longTable, orderButton, planLink } from './parts.js'
import { tagCard, tagsOf } from './tags.js'
import { readTimeline, timelineOf, whyOf } from './timeline.js'

/** @typedef {import('./types.js').View} View @typedef {import('./types.js').Vm} Vm @typedef {import('./timeline.js').Entry} Entry */
/** @typedef {{host: string, code: string | null, message: string | null, relax: string | null}} Place */

/** For this long after a migration, the source may have reported the VM as gone before the destination has reported it. */
const SETTLING = 8000

/** @param {Vm} vm @param {Entry | undefined} last its last migration @param {import('./types.js').Plan[]} plans that have not ended and involve it */
function whyHere(vm, last, plans) {
  const arrived = vm.last_move ? `The VM arrived on this host at ${time(vm.last_move)}.` : 'No migration of this VM is on record.'
  return card(['Why this VM is on ', hostLink(vm.host)],
    h('p', {}, last?.to === vm.host ? [`This VM was migrated from ${last.host ?? 'another host'} (${time(last.at)}): `, whyOf(last), '.'] : arrived),
    plans.map((plan) => h('p', {}, badge(plan.state), ' ', planLink(plan.id, plan.body.reason || plan.id))),
    isHeld(vm) && h('p', {}, `Policies leave this VM in place until ${time(vm.hold_until)}, because of a hold or a recent manual migration. You can still migrate it.`),
    keeps(vm) && h('p', { class: 'warning' }, `⚑ This VM cannot move: ${keeps(vm)}.`))
}

/** @param {View} view @param {Vm} vm @param {Place[] | Error} places */
function elsewhere(view, vm, places) {
  if (places instanceof Error) return card('Possible destinations', h('p', {}, places.message))
  const sorted = [...places].sort((a, b) => Number(a.code !== null) - Number(b.code !== null) || byName(a.host, b.host))
  const fit = places.filter((place) => place.code === null).length
  /** @param {string} to */
  const migrate = (to) => orderButton(view, `Migrate to ${to}`, '/v1/migrations', { type: 'migrate', vm: vm.name, uuid: vm.uuid, to })
  return card('Possible destinations', h('p', {}, `${fit === 0 ? 'None' : fit} of ${count(places.length, 'other host')} can run this VM now.`,
    fit > 0 && ' Migrate creates a plan, which you review before anything moves.'),
  longTable(['Host', 'Can run the VM', 'Possible if'],
    sorted.map((place) => [hostLink(place.host), place.code === null ? migrate(place.host) : `no: ${sentence(place.message)}`, sentence(place.relax)]), 'host'))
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
  const obstacle = vm.availability ? `The VM cannot migrate, because ${vm.host} does not report it.` : settling
  const [places, tags] = await Promise.all([
    obstacle ? new Error(obstacle) : callSeldom(`/v1/vms/${encodeURIComponent(vm.uuid)}/places`).then((answer) => answer.places, (error) => error),
    tagsOf(vm.uuid, vm.tags)])
  return [
    h('h1', {}, h('bdi', {}, vm.name), ' ', badge(vm.availability ?? vm.state)),
    figures([['Cores in use', quantity(vm.cpu_used_cores, `of ${vm.vcpus ?? '?'}`)], ['Memory', memory(vm.memory_mib)], ['Owner', vm.owner ?? 'unknown']]),
    whyHere(vm, moves.find((entry) => entry.state === 'SUCCEEDED'), plans),
    elsewhere(view, vm, places),
    tagCard(view, 'vm', vm.uuid, tags),
    timelineOf('History', timeline),
  ]
}
