/** The panel that replaces the first page during a cooling failure or a host failure. */
import { acknowledgeForm, mainAlarms, openAlarms, remedyButton } from './alarms.js'
import { callBehind } from './api.js'
import { recentChart } from './charts.js'
import { h } from './dom.js'
import { byName, count, duration, quantity, sentence, time } from './format.js'
import { isDown, keeps } from './measures.js'
import { figures, hostLink, listed, pageButton, vmLink } from './parts.js'

/**
 * @typedef {import('./types.js').View} View @typedef {import('./types.js').Fleet} Fleet @typedef {import('./dom.js').Child} Child
 * @typedef {import('./types.js').Cooling} Cooling
 * @typedef {import('./types.js').Finding} Finding @typedef {{name: string, uuid: string}} NamedVm @typedef {NamedVm & {fate: string}} AffectedVm
 * @typedef {{cooling: {hosts: string[], powered_off: string[], vms: AffectedVm[]} | null, failed_hosts: {host: string, last_seen_at: string | null, proven: boolean, vms: AffectedVm[]}[]}} Incidents
 * @typedef {import('./types.js').NextStep} NextStep
 * @typedef {{title: string, what: Child[], times: [string, Child][], tally: Child[], vms: Child[], curve: Child, alarms: Finding[]}} Panel
 */

const HOST_FAILURES = ['SKEIN_HOST_LOST', 'SKEIN_FENCE_BLOCKED', 'SKEIN_VMS_DOWN']
const HOSTS_NAMED = 3 // in a title

/**
 * The codes of the leader's next steps, and the buttons that lead to them.
 * @type {[string, (step: NextStep, view: View) => Child][]}
 */
const STEP_BUTTONS = [
  ['AWAITING_APPROVAL', ({ plan }) => pageButton('Review the plan', 'plan', plan)],
  ['PLAN_APPROVED TOO_SLOW', ({ plan }) => pageButton('Show progress', 'plan', plan)],
  ['PLAN_WAITS', ({ plan }) => pageButton('Show the plan', 'plan', plan)],
  ['FROZEN', ({ freeze }, view) => remedyButton({ code: 'SKEIN_FROZEN', about: freeze }, view)],
  ['PAUSED', (_step, view) => remedyButton({ code: 'SKEIN_POLICIES_PAUSED', about: '' }, view)],
  ['BREAKER_OPEN', () => pageButton('Show the plans', 'plans')],
  ['NO_POLICY', () => pageButton('Show the policies', 'policies')],
  ['CONFIRM_OFF FENCING', ({ host }) => pageButton(`Confirm that ${host} is off …`, 'host', host)],
  ['START_AGENT CHECK_HOST', ({ host }) => pageButton(`Open ${host}`, 'host', host)],
  ['UNPROTECTED', ({ host }) => pageButton('Decide about these VMs …', 'host', host)],
  ['RESTART_WAITS RESTARTING', () => pageButton('Show the VMs', 'ha')],
]

/** The panel appears at once, and fills in when the agent has answered. @param {View} view @returns {Incidents | undefined} */
function readIncidents(view) {
  const response = callBehind('/v1/incidents', undefined, view.redraw, 2000)
  return response instanceof Error ? undefined : response
}

/** @param {AffectedVm[]} vms @param {string} fate */
const withFate = (vms, fate) => vms.filter((vm) => vm.fate === fate)

/** @param {string} label @param {string[]} names */
const hostList = (label, names) => names.length > 0 && h('p', { class: 'small' }, h('b', {}, `${label}: `), listed(names.toSorted(byName).map(hostLink)))

/** @param {string} label @param {NamedVm[]} vms */
const vmList = (label, vms) => vms.length > 0 &&
  h('p', { class: 'small' }, h('b', {}, `${label}: `), listed(vms.toSorted((a, b) => byName(a.name, b.name)).map((vm) => vmLink(vm.name, vm.uuid))))

/** @param {number} safe @param {number} remaining @param {string} plight @param {number} [stopped] */
const progress = (safe, remaining, plight, stopped = 0) => [
  h('h2', {}, `${count(remaining, 'VM')} ${plight}, ${safe} safe`, stopped > 0 && h('span', { class: 'warning' }, `, ${stopped} shut down`)),
  h('progress', { value: safe, max: Math.max(1, safe + remaining + stopped), 'aria-label': 'Safe VMs' })]

/** Shows the step of the most urgent alarm, or its remedy if no alarm has a step. @param {Finding[]} alarms @param {View} view */
function nextStep(alarms, view) {
  const step = alarms.find((one) => one.next_step)?.next_step
  if (!step) return alarms[0] && h('div', { class: 'next' }, h('div', {}, h('h2', {}, sentence(alarms[0].remedy))), remedyButton(alarms[0], view))
  const button = STEP_BUTTONS.find(([codes]) => codes.split(' ').includes(step.code))?.[1](step, view)
  return h('div', { class: 'next', 'data-code': step.code }, h('div', {}, h('h2', {}, step.message), h('p', {}, sentence(step.detail))),
    button ?? (step.policy && pageButton('Show the policies', 'policies')))
}

/** @param {Panel} content @param {string} id @param {View} view */
function panel({ title, what, times, tally, vms, curve, alarms }, id, view) {
  return h('section', { class: 'incident', id },
    h('div', { class: 'headline' }, h('h1', {}, title), h('p', {}, what)),
    nextStep(alarms, view),
    h('div', { class: 'halves' }, h('div', {}, figures(times), tally), h('div', { class: 'charts' }, curve), h('div', {}, vms, acknowledgeForm(alarms, id, view))))
}

/* ---- a cooling failure ---- */

/** @param {Fleet} fleet */
const coolingOf = (fleet) => openAlarms(fleet.status).find((one) => one.cooling)?.cooling

/** @param {Cooling} cooling */
const isTooSlow = ({ vms, minutes_left: left = Infinity, evacuation_minutes: needed = 0 }) => vms > 0 && needed > left

/** Rounds as the alarm's message does. @param {Cooling} cooling @returns {Panel['times']} */
function coolingTimes(cooling) {
  const { vms, minutes_left: left, evacuation_minutes: needed } = cooling
  let leftText = left === undefined ? 'unknown' : `${Math.max(1, Math.floor(left))} min`
  let neededText = needed === undefined ? 'no cool host' : `${Math.floor(needed) + 1} min`
  if (left === 0) leftText = 'reached'
  if (vms === 0) neededText = cooling.unreachable_hosts ? 'unknown' : 'done'
  return [['Time to the limit', h('span', { class: isTooSlow(cooling) && 'warning' }, leftText)], ['Time to evacuate', neededText]]
}

/** @param {View} view @param {Cooling} cooling @returns {Panel} */
function coolingPanel(view, cooling) {
  const { zone, inlet_celsius: inlet, limit_celsius: limit, celsius_per_minute: trend = 0 } = cooling
  const incident = readIncidents(view)?.cooling
  const hot = incident?.hosts ?? openAlarms(view.fleet.status).find((one) => one.cooling)?.hosts ?? []
  const hosts = view.fleet.hosts.filter((host) => hot.includes(host.name))
  const vms = incident?.vms ?? []
  const [exposed, safe, stopped] = [withFate(vms, 'exposed'), withFate(vms, 'safe'), withFate(vms, 'stopped')]
  const exposedUuids = new Set(exposed.map((vm) => vm.uuid))
  const air = inlet === undefined ? 'No running host measures the air.'
    : `The inlet air is at ${quantity(inlet, '°C')}${trend >= 0.05 ? ` and rises by ${quantity(trend, '°C')} a minute` : ''}. Its limit is ${quantity(limit, '°C')}.`
  // The history knows only failure domains, so a zone from the tag cooling_zone gets the curve of the whole cluster.
  const isDomain = hosts.every((host) => `${host.failure_domain}/`.startsWith(`${zone}/`))
  return {
    title: `Cooling failure${zone && ` in ${zone}`}`,
    what: [air.replaceAll(' °C', '\u00a0°C')],
    times: coolingTimes(cooling),
    tally: progress(safe.length, incident ? exposed.length : cooling.vms, 'in hot air', stopped.length),
    vms: [vmList('Shut down by Skein', stopped), vmList('Cannot move', view.fleet.vms.filter((vm) => exposedUuids.has(vm.uuid) && keeps(vm))), vmList('Remaining', exposed),
      vmList('Moved out', safe), hostList('Powered off by Skein', incident?.powered_off ?? []), hostList(count(hot.length, 'host'), hot)],
    curve: recentChart(view, { kind: 'zone', name: isDomain ? zone : '' }, 'inlet_celsius', limit),
    alarms: openAlarms(view.fleet.status).filter((one) => one.cooling),
  }
}

/* ---- a host failure ---- */

/** An unreachable host without VMs is an ordinary alarm. @param {Fleet} fleet */
function failedHosts({ status, hosts }) {
  const alarms = openAlarms(status)
  /** @param {import('./types.js').Host} host */
  const hasFailed = (host) => alarms.some(({ code, about }) => about === host.name && (HOST_FAILURES.includes(code) || (code === 'SKEIN_HOST_SILENT' && host.vms)))
  return hosts.filter((host) => isDown(host) && hasFailed(host))
}

/** @param {View} view @param {import('./types.js').Host[]} hosts @returns {Panel} */
function failurePanel(view, hosts) {
  const names = hosts.map((host) => host.name).sort(byName)
  const [first = ''] = names
  const subject = names.length > HOSTS_NAMED ? count(names.length, 'host') : names.join(', ')
  const failures = (readIncidents(view)?.failed_hosts ?? []).filter((one) => names.includes(one.host))
  const isKnown = failures.length > 0
  const vms = failures.flatMap((one) => one.vms)
  const [waiting, unprotected, safe] = [withFate(vms, 'to-restart'), withFate(vms, 'unprotected'), withFate(vms, 'safe')]
  const since = failures.flatMap((one) => one.last_seen_at ?? []).sort()[0]
  const isOff = failures.filter((one) => one.proven).length === names.length
  const silence = Math.max(...hosts.map((host) => host.age_seconds ?? 0))
  const lastKnown = hosts.reduce((sum, host) => sum + (host.vms ?? 0), 0)
  return {
    title: `${subject} ${names.length === 1 ? 'is' : 'are'} ${isOff ? 'down' : 'unreachable'}`,
    what: [since && `The last contact was at ${time(since)}. `, isOff ? 'The power is proven to be off.' : 'The VMs there may be down.'],
    times: [['No contact for', duration(silence > 0 ? silence * 1000 : null)],
      ['To restart', isKnown ? count(waiting.length, 'VM') : 'unknown']],
    tally: progress(safe.length, isKnown ? waiting.length + unprotected.length : lastKnown, isOff ? 'down' : 'unreachable'),
    vms: [vmList('Waiting for a restart', waiting), vmList('Not protected', unprotected), vmList('Running again', safe), hostList(count(names.length, 'host'), names)],
    curve: recentChart(view, { kind: 'host', name: first }, 'cpu_percent'),
    alarms: openAlarms(view.fleet.status).filter(({ code, about = '' }) => names.includes(about) && ['SKEIN_HOST_SILENT', ...HOST_FAILURES].includes(code)),
  }
}

/* ---- the page ---- */

/** @param {Fleet} fleet */
export const hasIncident = (fleet) => coolingOf(fleet) !== undefined || failedHosts(fleet).length > 0

/** @param {View} view */
export function incidentPage(view) {
  const cooling = coolingOf(view.fleet)
  const failed = failedHosts(view.fleet)
  return [cooling && panel(coolingPanel(view, cooling), 'cooling-failure', view), failed.length > 0 && panel(failurePanel(view, failed), 'host-failure', view),
    h('p', {}, pageButton('Show all hosts', 'fleet', cooling ? 'heat' : 'cpu'), pageButton(`Show all alarms (${mainAlarms(view.fleet.status).length})`, 'alarms'))]
}
