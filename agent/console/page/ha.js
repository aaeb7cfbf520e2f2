/** High availability: its state, each VM's protection, and the confirmation that a lost host is off. */
import { call, callBehind } from './api.js'
import { h } from './dom.js'
import { byName, count, sentence, time } from './format.js'
import { checkbox, deliberateForm, field, form, submitButton } from './forms.js'
import { actionButton, badge, card, figures, hostLink, listed, longTable, orderButton, pageButton, signed, unready, vmLink } from './parts.js'
import { needsRole } from './rights.js'
import { selectionPath } from './tags.js'

/**
 * @typedef {import('./types.js').View} View
 * @typedef {{code: string, reason: string, remedy: string}} Obstacle
 *
 * @typedef {object} HaVm
 * @property {string} name
 * @property {string} uuid
 * @property {string} host
 * @property {string} availability running, stopped, down, panicked, io-error, or unknown if its host is unreachable
 * @property {string[]} [holders] former hosts that still have its definition
 * @property {boolean} protected
 * @property {boolean | null} [restartable]
 * @property {Obstacle | null} obstacle
 * @property {Obstacle | null} [shortfall]
 * @property {{vms: string[], problem: string | null} | null} [start_after]
 * @property {string | null} waiting
 * @property {{code: string, message: string}} [way_back] of an unprotected VM whose host is unreachable
 *
 * @typedef {{host: string, reachable: boolean, agent_stopped: boolean, loss: number | null, lost_at: string | null, last_seen_at: string | null, proven: boolean, last_proof: {kind: string, by: string | null, at: string} | null}} HaHost
 * @typedef {{person: string, at: string, tags: string[], fencers: string[], fence_timeout_s: number, fences_per_hour: number, power_on: boolean, problem: string | null}} Consent
 * @typedef {{enabled: boolean, consent: Consent | null, hosts: HaHost[], vms: HaVm[], fencing: {host: string, fencers: unknown[]}[]}} Ha
 */

const PER_COMMAND = 200 // the maximum number of VMs that the voters accept in one command

/** Undefined if the leader is unavailable or too old. @param {string} host @returns {Promise<Ha | undefined>} */
export const haOfHost = (host) => call(`/v1/ha?host=${encodeURIComponent(host)}`).catch(() => undefined)

/** @param {HaHost} host */
export const isLost = (host) => host.loss !== null && !host.reachable

/** @param {{protected?: boolean, restartable?: boolean | null}} vm */
export function protectionOf(vm) {
  if (!vm.protected) return 'unprotected'
  return vm.restartable === false ? 'at risk' : 'protected'
}

/** @param {HaVm[]} vms */
const links = (vms) => (vms.length === 0 ? ['none'] : listed([...vms].sort((a, b) => byName(a.name, b.name)).map((vm) => vmLink(vm.name, vm.uuid))))

/** The signature names the loss that the page shows, so it cannot confirm a later failure. @param {HaHost} lost @param {HaVm[]} vms @param {View} view */
function confirmation({ host, loss }, vms, view) {
  const active = vms.filter((vm) => vm.availability !== 'stopped')
  return [
    h('p', {}, 'Skein restarts the protected VMs on other hosts when there is proof that ', host, ' is powered off.'),
    h('p', {}, h('b', {}, 'VMs to restart: '), links(active.filter((vm) => vm.protected))),
    h('p', {}, h('b', {}, 'Unprotected VMs that stay down: '), links(active.filter((vm) => !vm.protected))),
    h('p', { class: 'warning' }, `If ${host} is still running, its VMs will run twice and can corrupt their disks.`),
    deliberateForm(`confirm ${host} ${loss}`, ({ text }) => signed(view, '/v1/ha', { type: 'ha-confirm', host, loss, reason: text('reason') || undefined }),
      checkbox(`I have checked that ${host} is powered off`, 'checked', { required: true }),
      field('Reason (optional)', 'reason', { maxlength: 120 }), submitButton(view, 'ha-confirm', 'Confirm and restart the VMs', { class: 'ha-confirm danger' }))]
}

/** @param {Ha} ha @param {HaHost} lost @param {View} view */
function nextStep(ha, lost, view) {
  const proof = lost.last_proof
  if (lost.proven) return h('p', {}, `${lost.host} is proven to be off`, proof && ` (${[proof.kind, proof.by, time(proof.at)].filter(Boolean).join(', ')})`, '.')
  if (!ha.enabled) return h('p', {}, 'High availability is disabled, so Skein restarts no VMs.')
  return confirmation(lost, ha.vms.filter((vm) => vm.host === lost.host), view)
}

/** A card for each lost host. @param {Ha} ha @param {View} view */
export function lossCards(ha, view) {
  return ha.hosts.filter(isLost).map((lost) =>
    h('section', { class: 'card urgent', id: `loss-${lost.host}` }, h('h2', {}, hostLink(lost.host), ` has been unreachable since ${time(lost.last_seen_at ?? lost.lost_at)}`),
      h('p', { class: 'warning' }, lost.agent_stopped && !lost.proven && 'Its agent was stopped, so the host itself may still be running.'),
      h('div', {}, nextStep(ha, lost, view))))
}

/** @param {HaVm} vm */
const hasFailed = (vm) => ['down', 'panicked', 'io-error'].includes(vm.availability) || vm.way_back !== undefined

/** The last definition that the user has asked for, until the user leaves the page. @type {{uuid: string, xml: string} | null} */
let definition = null
addEventListener('hashchange', () => { definition = null })

/** @param {HaVm} vm @param {View} view */
function definitionButton(vm, view) {
  const read = async () => {
    definition = await call(`/v1/vms/${encodeURIComponent(vm.uuid)}/definition`)
    view.redraw()
    return ''
  }
  return actionButton('Start it on another host …', `definition ${vm.uuid}`, read, undefined, needsRole(view, ['operator', 'approver', 'admin']))
}

/** The steps of skein ha definition, for the one of these VMs that the user has chosen. @param {HaVm[]} vms */
function definitionSteps(vms) {
  const vm = vms.find((one) => one.way_back && one.uuid === definition?.uuid)
  return h('div', { id: 'definition', role: 'status' }, vm && [h('h3', {}, `Start ${vm.name} on another host`),
    h('ol', {}, h('li', { class: 'warning' }, `Make sure that ${vm.host} stays off. If the VM runs twice, it can corrupt its disks.`),
      h('li', {}, 'On the other host, save the XML below as vm.xml, and run: ', h('code', {}, `virsh define vm.xml && virsh start ${vm.uuid}`)),
      h('li', {}, `When ${vm.host} returns, remove the old definition there.`)),
    h('pre', {}, definition?.xml)])
}

/** @param {HaVm} vm @param {View} view */
const vmButtons = (vm, view) => [vm.way_back?.code === 'define-elsewhere' && definitionButton(vm, view),
  vm.way_back?.code === 'local-disk' && pageButton(`Open ${vm.host}`, 'host', vm.host), ...failureButtons([vm], view)]

/** A VM that is paused by an I/O error gets no button, because its storage must be repaired first. @param {HaVm[]} failed @param {View} view */
function failureButtons(failed, view) {
  /** @param {(vm: HaVm) => unknown} wanted */
  const uuids = (wanted) => failed.filter(wanted).slice(0, PER_COMMAND).map((vm) => vm.uuid)
  const waiting = uuids((vm) => vm.protected && (vm.availability === 'panicked' || (vm.availability === 'down' && vm.waiting)))
  const down = uuids((vm) => vm.availability === 'down')
  /** @param {string[]} some */
  const which = (some) => (failed.length > 1 ? ` ${count(some.length, 'VM')}` : '')
  return [waiting.length > 0 && orderButton(view, `Restart${which(waiting)}`, '/v1/ha', { type: 'ha-restart', uuids: waiting }),
    down.length > 0 && orderButton(view, `Leave${which(down)} down`, '/v1/ha', { type: 'ha-acknowledge', uuids: down },
      `Record ${count(down.length, 'VM')} as stopped? Skein then neither reports nor restarts them.`)]
}

/** @param {HaVm} vm */
function failureOf(vm) {
  if (vm.availability === 'io-error') return 'An I/O error has paused the VM. Repair its storage, then resume the VM on its host.'
  if (vm.availability === 'panicked') return 'The guest has panicked. A restart discards its memory.'
  if (vm.way_back) return vm.way_back.message
  return sentence(vm.waiting) || (vm.protected ? 'Skein is restarting this VM.' : `Not protected: ${vm.obstacle?.reason}`)
}

/** The VMs that stopped without a shutdown, have panicked, are paused by an I/O error, or are unprotected on an unreachable host. @param {Ha} ha @param {View} view */
export function downCard({ vms }, view) {
  const failed = vms.filter(hasFailed)
  return failed.length > 0 && card(count(failed.length, 'failed VM'),
    longTable(['VM', 'Host', 'Status', 'Action'], failed.map((vm) => [vmLink(vm.name, vm.uuid), hostLink(vm.host), [badge(vm.availability), ' ', failureOf(vm)], vmButtons(vm, view)]), 'VM'),
    definitionSteps(failed),
    h('p', {}, failed.length > 1 && failureButtons(failed, view)))
}

/** @param {HaVm} vm @param {View} view */
export function protectionCard(vm, view) {
  const problem = vm.obstacle ?? vm.shortfall
  return card(['High availability ', badge(protectionOf(vm))],
    problem ? [h('p', {}, `Reason: ${problem.reason}`), h('p', { class: 'small' }, problem.remedy && `Remedy: ${problem.remedy}`)]
      : h('p', {}, `If ${vm.host} fails while this VM is running, Skein restarts the VM on another host.`),
    h('p', {}, vm.start_after && `The VM starts after ${vm.start_after.vms.join(', ')}. ${vm.start_after.problem ?? ''}`),
    h('p', { class: 'warning' }, hasFailed(vm) && failureOf(vm)),
    h('p', {}, vmButtons(vm, view)),
    definitionSteps([vm]))
}

/** One row for each reason. @param {HaVm[]} vms */
function exposed(vms) {
  /** @type {Map<string, {problem: Obstacle, members: HaVm[]}>} */
  const byReason = new Map()
  for (const vm of vms) {
    const problem = vm.obstacle ?? vm.shortfall
    if (!problem || vm.availability !== 'running') continue
    if (!byReason.get(problem.reason)?.members.push(vm)) byReason.set(problem.reason, { problem, members: [vm] })
  }
  return byReason.size > 0 && card('Running VMs that would stay down', longTable(['VMs', 'Reason', 'Remedy'],
    [...byReason.values()].map(({ problem, members }) => [links(members), problem.reason, problem.remedy]), 'reason'))
}

/** A new signature replaces all options, so the options without a field are copied. @param {Ha} ha @param {View} view */
function settings({ consent, fencing }, view) {
  const { fencers = [], fence_timeout_s, fences_per_hour, power_on = false } = consent ?? {}
  const fenced = fencing.filter((one) => one.fencers.length > 0).length
  return card('Settings',
    h('p', {}, consent ? `Enabled by ${consent.person}, ${time(consent.at)}. ` : 'When high availability is enabled, Skein restarts the VMs of a failed host on other hosts. ',
      `${fenced} of ${count(fencing.length, 'host')} can be fenced. For the other hosts, an operator must confirm the failure.`),
    h('p', { class: 'warning' }, consent?.problem && `The signature is no longer valid: ${consent.problem}`),
    h('p', { class: 'small' }, 'Protected VMs cannot be started while the voters have no quorum. A fence device powers off a hung host, including its unprotected VMs.'),
    form(`ha-enable ${consent?.at}`, async ({ text }) => signed(view, '/v1/ha', { type: 'ha-enable', until_revoked: true, fencers, fence_timeout_s, fences_per_hour, power_on,
      tags: text('tags') ? (await call(selectionPath(text('tags')))).selectors : [] }),
    field('Protect only VMs with one of these tags', 'tags', { placeholder: 'all VMs', value: consent?.tags.join(', ') }),
    submitButton(view, 'ha-enable', consent ? 'Save' : 'Enable high availability', { class: 'ha-enable' }),
    consent && orderButton(view, 'Disable', '/v1/ha', { type: 'ha-disable' }, 'Disable high availability? Skein then restarts no VMs after a host failure.')))
}

/** @param {View} view */
export function haPage(view) {
  /** @type {Ha | Error | undefined} */
  const ha = callBehind('/v1/ha', undefined, view.redraw, 1000)
  if (ha === undefined || ha instanceof Error) return [h('h1', {}, 'High availability'), unready(ha)]
  const active = ha.vms.filter((vm) => vm.availability !== 'stopped')
  /** @param {string} protection */
  const those = (protection) => count(active.filter((vm) => protectionOf(vm) === protection).length, 'VM')
  return [h('h1', {}, 'High availability ', badge(ha.enabled ? 'enabled' : 'disabled')),
    h('div', {}, lossCards(ha, view)),
    figures([['Protected', those('protected')], ['At risk', those('at risk')], ['Unprotected', those('unprotected')]]),
    h('p', {}, pageButton('Show the protection of each VM', 'vms')),
    h('div', {}, downCard(ha, view)),
    h('div', {}, ha.enabled && exposed(ha.vms)),
    settings(ha, view)]
}
