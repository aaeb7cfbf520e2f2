/** A drain on one page: its preview, then its plan with the approval, then the empty host. */
import { call, callBehind } from './api.js'
import { h } from './dom.js'
import { count, duration, memory, sentence, time } from './format.js'
import { choice, field, form, submitButton } from './forms.js'
import { nextOf } from './measures.js'
import { badge, card, figures, hostLink, listed, longTable, orderButton, planLink, refusals, signed, signedBy, unready, vmLink } from './parts.js'
import { planParts } from './plan.js'
import { progressNote, warningList } from './progress.js'

/**
 * @typedef {import('./types.js').View} View
 * @typedef {{vm: string, uuid: string}} Named
 * @typedef {Named & Pick<import('./types.js').Vm, 'desired'> & {autostart?: boolean}} ShutOff
 *
 * @typedef {object} Drain
 * @property {string} host
 * @property {string} state
 * @property {Named[]} vms those that still run there, or are arriving
 * @property {number} [unlisted] further VMs, whose names are not known
 * @property {Named[]} away those that have left
 * @property {number} moving
 * @property {ShutOff[]} [shut_off]
 * @property {string | null} deadline
 * @property {import('./types.js').PlanSummary[]} plans
 * @property {import('./types.js').Refusal[]} blocked
 * @property {import('./types.js').WorkProgress | null} [progress]
 * @property {import('./types.js').Warning[]} [warnings]
 * @property {string} person
 * @property {string} reason
 * @property {string} since
 *
 * @typedef {object} Preview
 * @property {number} ms
 * @property {(Named & {from: string, to: string, ms: number, downtime_ms: number, mib: number})[]} moves
 * @property {(Named & {message: string, relax: string | null, fallback: string})[]} blocked
 * @property {string[]} wakes
 * @property {ShutOff[]} [shut_off]
 * @property {import('./types.js').Warning[]} [warnings]
 * @property {string[]} [unlisted_hosts]
 * @property {{text: string, vms: string[]}[]} [cautions]
 * @property {{host: string, vm: string, reason: string}[]} [shortfalls]
 */

/** @type {[string, string][]} */
const FALLBACKS = [['wait', 'Wait for it'], ['skip', 'Leave it on the host'], ['restart', 'Shut it down, and start it when the host is restored'], ['shutdown', 'Shut it down'], ['suspend', 'Suspend it']]

/** The choice applies to one host, so that the next drain stops no VM by accident. */
let chosen = { host: '', fallback: 'wait' }

/** Only counts the VMs. Whether the host is empty is the leader's judgement. @param {Drain} work */
function tally({ host, state, vms, away, moving, unlisted = 0 }) {
  const left = vms.length + unlisted
  const staying = new Set(vms.map((vm) => vm.uuid))
  const gone = away.filter((vm) => !staying.has(vm.uuid)).length // the host reports a VM for a moment after it has left
  const all = left + gone
  if (state === 'cordoned') return `The host accepts no new VMs. It runs ${count(left, 'VM')}.`
  if (state === 'up') return `${count(away.length, 'VM')} to return.`
  return all > 0 && [h('progress', { max: all, value: gone, 'aria-label': `VMs that have left ${host}` }),
    `${gone} of ${count(all, 'VM')} ${all === 1 ? 'has' : 'have'} left${moving > 0 ? `, ${moving} migrating now` : ''}.`]
}

/** A new drain of the host replaces the fallback. @param {Drain} work @param {View} view */
function fallbackForm({ host, reason }, view) {
  return form(`fallback ${host}`, ({ text }) => signed(view, '/v1/maintenance', { type: 'drain', hosts: [host], fallback: text('fallback'), reason: reason || undefined }),
    choice('If a VM cannot migrate', 'fallback', FALLBACKS), submitButton(view, 'drain', 'Change the drain'))
}

/** Would power saving copy the disks away again that a restore copies back? @param {string} host @param {View} view */
function shouldStayEmpty(host, view) {
  /** @type {{hosts: {host: string, should_stay_empty?: boolean}[]} | Error | undefined} */
  const power = callBehind('/v1/power', undefined, view.redraw)
  if (power === undefined || power instanceof Error) return false
  return power.hosts.some((one) => one.host === host && one.should_stay_empty)
}

/** @param {string} host @param {View} view */
function restoreButtons(host, view) {
  const command = { type: 'restore', hosts: [host] }
  return [
    shouldStayEmpty(host, view) && orderButton(view, 'Restore the host and leave it empty for power saving', '/v1/maintenance', { ...command, no_return: true }),
    orderButton(view, 'Restore the host and migrate its VMs back', '/v1/maintenance', command),
  ]
}

/** One line for all VMs that start for the same reason. @param {ShutOff[]} shutOff */
function dueStarts(shutOff) {
  const statements = [...new Set(shutOff.map(nextOf))].filter(Boolean)
  return h('ul', { class: 'starts' }, statements.map((next) =>
    h('li', {}, listed(shutOff.filter((one) => nextOf(one) === next).map((one) => vmLink(one.vm, one.uuid))), `: ${next}`)))
}

/** @param {ShutOff[]} shutOff */
function describeAutostarts(shutOff) {
  const names = shutOff.filter((one) => one.autostart).map((one) => one.vm)
  return names.length > 0 && `When the host boots, it starts ${names.join(', ')}.`
}

/** The progress of a cordon, drain, maintenance or restore. @param {Drain} work @param {View} view */
export function drainCard(work, view) {
  const { host, state, progress } = work
  /** @param {string} label @param {string} type */
  const button = (label, type) => orderButton(view, label, '/v1/maintenance', { type, hosts: [host] })
  const offersMaintenance = state === 'draining' && progress?.code === 'done'
  return card([hostLink(host), ' ', badge(state)],
    h('p', { class: 'small' }, `Requested by ${signedBy(work)}`, work.deadline && ` · deadline ${time(work.deadline)}`),
    progressNote(progress),
    warningList(work.warnings ?? []),
    h('p', {}, tally(work)),
    h('p', { class: 'warning' }, ['draining', 'maintenance'].includes(state) && describeAutostarts(work.shut_off ?? [])),
    dueStarts(work.shut_off ?? []),
    h('ul', { class: 'steps' }, work.plans.map((plan) => h('li', {}, badge(plan.state), ' ', planLink(plan.id, `${plan.reason} (${count(plan.actions, 'action')})`)))),
    h('div', {}, work.blocked.length > 0 && [h('h3', {}, 'VMs that cannot migrate'), refusals(work.blocked), state === 'draining' && fallbackForm(work, view)]),
    h('p', {}, offersMaintenance && button('Begin maintenance', 'maintenance'),
      state === 'cordoned' ? button('Uncordon', 'uncordon') : state !== 'up' && restoreButtons(host, view)))
}

/** @param {Preview} preview */
function previewParts({ ms, moves, blocked, wakes, shut_off: shutOff = [], shortfalls = [], cautions = [], warnings = [], unlisted_hosts: unlistedHosts = [] }) {
  const autostarts = describeAutostarts(shutOff)
  const unlisted = unlistedHosts.filter((host) => !warnings.some((one) => one.host === host))
  return [
    figures([['Can migrate', count(moves.length, 'VM')], ['Cannot migrate', count(blocked.length, 'VM')], ['Expected duration', duration(ms)]]),
    warningList(warnings),
    unlisted.length > 0 && h('p', { class: 'warning' }, `VMs may be running on ${unlisted.join(', ')}, which has not listed them. Check that its hypervisor responds.`),
    h('p', {}, shutOff.length > 0 && ['These VMs are shut off, and stay on the host: ', ...listed(shutOff.map((one) => vmLink(one.vm, one.uuid))), '.']),
    dueStarts(shutOff),
    autostarts && h('p', { class: 'warning' }, autostarts),
    h('p', {}, wakes.length > 0 && `The plan wakes ${wakes.join(', ')}.`),
    h('ul', { class: 'warning' }, shortfalls.map((one) => h('li', {}, `After the drain, ${one.vm} could not restart if ${one.host} failed: ${one.reason}`))),
    cautions.length > 0 && h('ul', { class: 'warning' }, cautions.map((one) => h('li', {}, `${one.vms.join(', ')}: ${one.text}.`))),
    blocked.length > 0 && card('VMs that cannot migrate', longTable(['VM', 'Reason', 'Possible if', 'Fallback'],
      blocked.map((one) => [vmLink(one.vm, one.uuid), sentence(one.message), sentence(one.relax), one.fallback]), 'VM')),
    moves.length > 0 && card('Preview', longTable(['VM', 'Migration', 'Data', 'Duration', 'Downtime'], moves.map((one) =>
      [vmLink(one.vm, one.uuid), [`${one.from} → `, hostLink(one.to)], memory(one.mib), duration(one.ms), duration(one.downtime_ms)]), 'VM'))]
}

/** @param {string} host @param {View} view */
function beforeDrain(host, view) {
  const fallback = chosen.host === host ? chosen.fallback : 'wait'
  const terms = { hosts: [host], fallback: fallback === 'wait' ? undefined : fallback }
  const preview = callBehind('/v1/previews', { kind: 'drain', ...terms }, view.redraw, 10_000)
  /** @param {string} value */
  const choose = (value) => {
    chosen = { host, fallback: value }
    view.redraw()
  }
  return [h('div', { id: 'preview' }, preview === undefined || preview instanceof Error ? unready(preview) : previewParts(preview)),
    card('Start the drain', h('p', {}, `${host} then accepts no new VMs. The plan appears on this page, and nothing moves until the plan is approved by a user or a standing order.`),
      form('drain', ({ text }) => signed(view, '/v1/maintenance', { type: 'drain', ...terms, reason: text('reason') || undefined }),
        choice('If a VM cannot migrate', 'fallback', FALLBACKS, fallback, choose), field('Reason', 'reason', { maxlength: 120 }),
        submitButton(view, 'drain', `Drain ${host}`, { class: 'drain best', disabled: preview === undefined })))]
}

/** @param {View} view */
export async function drainPage(view) {
  const host = view.argument
  const title = h('h1', {}, 'Drain ', hostLink(host))
  /** @type {Drain | undefined} */
  const work = (await call('/v1/maintenance')).hosts.find((/** @type {Drain} */ one) => one.host === host)
  if (work === undefined || work.state === 'cordoned') return [title, ...beforeDrain(host, view)]
  chosen = { host: '', fallback: 'wait' }
  const plan = view.fleet.open.find((one) => one.id === (work.plans.at(-1)?.id ?? work.progress?.plan))
  return [title, drainCard(work, view), plan && h('div', { id: `plan-${plan.id}` }, await planParts(plan, { ...view, argument: plan.id }))]
}
