/** One VM: why it is where it is, where else it could be and why not, and its moves so far. */
import { call, callSeldom, vmNames, vmsOf } from './api.js'
import { h } from './dom.js'
import { byName, count, duration, memory, quantity, quoted, sentence, time } from './format.js'
import { actionsOf, hasEnded, keeps } from './measures.js'
import { badge, card, figures, hostLink, longTable, planLink } from './parts.js'

/** @typedef {import('./types.js').Plan} Plan @typedef {import('./types.js').Fleet} Fleet @typedef {import('./types.js').Vm} Vm */
/** @typedef {{host: string, code: string | null, message: string | null, relax: string | null}} Place */

const PLANS = 40 // that are looked through

/** Plans that have ended stay as they are. @type {Map<string, Plan>} */
const ended = new Map()

/** Its moves, the newest first; those of open plans, too. @param {Fleet} fleet @param {string} uuid */
async function movesOf(fleet, uuid) {
  const plans = [...fleet.open]
  for (const { id, changed_at: at } of fleet.plans.filter((one) => hasEnded(one.state) && (one.succeeded || one.failed)).slice(0, PLANS)) {
    const plan = ended.get(id + at) ?? await call(`/v1/plans/${id}`)
    ended.set(id + at, plan)
    plans.push(plan)
  }
  return plans.flatMap((plan) => actionsOf(plan).filter((action) => action.uuid === uuid).reverse()
    .map((action) => ({ plan, action, result: plan.results.find((one) => one.action === action.id) })))
}

/** @param {Vm} vm @param {Awaited<ReturnType<typeof movesOf>>} moves */
function whyHere(vm, moves) {
  const last = moves.find(({ action, result }) => action.type === 'migrate' && result?.state === 'SUCCEEDED')
  const came = last?.action.to === vm.host
    ? [`Skein migrated this VM from ${last.action.from} (${time(last.result?.ended_at)}): `, planLink(last.plan.id, last.plan.body.reason || last.plan.id),
        last.action.reason && ` (${last.action.reason})`, '.']
    : vm.last_move ? `The VM arrived on this host at ${time(vm.last_move)}.` : 'Skein has not migrated this VM. It was started on this host or migrated manually.'
  return card(['Why this VM is on ', hostLink(vm.host)], h('p', {}, came), keeps(vm) && h('p', { class: 'warning' }, `⚑ This VM cannot move: ${keeps(vm)}.`))
}

/** @param {Vm} vm @param {Place[] | Error} places */
function elsewhere(vm, places) {
  if (places instanceof Error) return card('Possible destinations', h('p', {}, places.message))
  const sorted = [...places].sort((a, b) => Number(a.code !== null) - Number(b.code !== null) || byName(a.host, b.host))
  const fit = places.filter((place) => place.code === null).length
  return card('Possible destinations', h('p', {}, `${fit === 0 ? 'None' : fit} of ${count(places.length, 'other host')} can run this VM now.`),
    longTable(['Host', 'Can run the VM', 'Possible if'],
      sorted.map((place) => [hostLink(place.host), place.code === null ? 'yes' : `no: ${sentence(place.message)}`, sentence(place.relax)]), 'host'),
    fit > 0 && h('p', { class: 'small' }, 'To migrate the VM, run: ', h('code', {}, `skein migrate ${quoted(vm.name) === vm.name ? vm.name : vm.uuid} ${quoted(sorted[0]?.host ?? '')}`)))
}

/** @param {import('./types.js').View} view */
export async function vmPage({ fleet, argument }) {
  /** @param {{uuid: string}} one */
  const isIt = (one) => one.uuid === argument
  const listed = fleet.vms.find(isIt) ?? (await vmNames()).find(isIt)
  if (!listed) return [h('h1', {}, 'VM'), h('p', {}, fleet.lacks || 'The cluster has no VM with this UUID.')]
  const vm = (await vmsOf(listed.host)).find(isIt) ?? { state: 'moving', ...listed } // it has just left that host
  const [places, moves] = await Promise.all([
    callSeldom(`/v1/vms/${encodeURIComponent(vm.uuid)}/places`).then((answer) => answer.places, (error) => error), movesOf(fleet, vm.uuid)])
  return [
    h('h1', {}, h('bdi', {}, vm.name), ' ', badge(vm.availability ?? vm.state)),
    figures([['Cores in use', quantity(vm.cpu_used_cores, `of ${vm.vcpus ?? '?'}`)], ['Memory', memory(vm.memory_mib)], ['Owner', vm.owner ?? 'unknown']]),
    whyHere(vm, moves),
    elsewhere(vm, places),
    card('Recent migrations', moves.length === 0 ? h('p', {}, 'No recent plan has migrated this VM.')
      : longTable(['Time', 'Migration', 'Result', 'Reason'], moves.map(({ plan, action, result }) => [
        time(result?.ended_at ?? plan.made_at), action.type === 'migrate' ? `${action.from} → ${action.to}` : action.type,
        [badge(result?.state ?? plan.state), typeof result?.downtime_ms === 'number' && ` downtime ${duration(result.downtime_ms)}`],
        planLink(plan.id, plan.body.reason || plan.id)]), 'move')),
  ]
}
