/** Power saving and its pause, and the BMC and the wake test of each host. */
import { agentTime, callBehind } from './api.js'
import { h } from './dom.js'
import { byName, duration, moment, sentence, time } from './format.js'
import { field, form } from './forms.js'
import { stateOf } from './measures.js'
import { actionButton, badge, card, hostLink, longTable, pageButton, signed, unready, withPlans } from './parts.js'
import { setMode } from './policy.js'
import { needsRight, needsRole } from './rights.js'

/** @typedef {{host: string, verified: boolean, checked_by?: string, error?: string}} Bmc @typedef {import('./types.js').Host} Host */

/** @typedef {{code: string, message: string, remedy: string | null}} Awake */

const HOSTS = '/v1/hosts?fields=name,state,alive,voter,power.last_wake_proof,power.wake_seconds'
const TEST_FAILURES = ['SKEIN_WAKE_FAILED', 'SKEIN_STANDBY_FAILED']
const REFRESH = 15_000
const POLICY = 'night_consolidation'
const PAUSE_KEY = 'power.paused_until'
const ENABLE = 'skein power enable'

/** @param {Bmc | undefined} bmc */
function describeBmc(bmc) {
  if (bmc?.error) return [badge('fails'), ` ${sentence(bmc.error)}`]
  if (!bmc?.checked_by) return ['none is monitored']
  return [badge('ok'), ` checked by ${bmc.checked_by}`, !bmc.verified && '; its identity is not verified']
}

/** @param {Host} host @param {import('./types.js').Finding[]} health */
function describeWakeTest({ name, power }, health) {
  const failure = health.find((one) => one.about === name && TEST_FAILURES.includes(one.code))
  if (failure) return [badge('failed'), ` ${sentence(failure.message)}`]
  if (!power?.last_wake_proof) return ['not tested']
  return [badge('ok'), ` woke on ${moment(power.last_wake_proof)}`, power.wake_seconds !== undefined && `, in ${duration(power.wake_seconds * 1000)}`]
}

/** @param {Awake | null | undefined} awake */
function describeAwake(awake) {
  if (!awake) return []
  return [sentence(awake.message), awake.remedy && h('div', { class: 'small' }, `To change that, ${awake.remedy}`)]
}

/** @param {import('./types.js').View} view @param {string} [only] the name of one host */
export function powerCard(view, only) {
  const title = 'BMC and wake test'
  const responses = ['/v1/bmcs', HOSTS, '/v1/power'].map((path) => callBehind(path, undefined, view.redraw, REFRESH))
  for (const response of responses) if (response === undefined || response instanceof Error) return card(title, unready(response))
  const [{ bmcs }, { hosts }, power] = /** @type {[{bmcs: Bmc[]}, {hosts: Host[]}, {hosts: {host: string, awake: Awake | null}[]}]} */ (responses)
  const bmcOf = new Map(bmcs.map((bmc) => [bmc.host, bmc]))
  const awakeOf = new Map(power.hosts.map((one) => [one.host, one.awake]))
  const rows = hosts.filter((host) => only === undefined || host.name === only).sort((a, b) => byName(a.name, b.name)).map((host) =>
    [hostLink(host.name), badge(stateOf(host)), describeBmc(bmcOf.get(host.name)), describeWakeTest(host, view.fleet.status.health), describeAwake(awakeOf.get(host.name))])
  return card(title, h('div', { id: 'power' }, longTable(['Host', 'State', 'BMC', 'Wake test', 'Stays awake because'], rows, 'host')))
}

/** The next moment with this time of day in the reader's zone. @param {string} clock such as 08:00 */
function nextTime(clock) {
  const [hours = 0, minutes = 0] = clock.split(':').map(Number)
  const at = new Date(agentTime())
  at.setHours(hours, minutes, 0, 0)
  if (at.getTime() <= agentTime()) at.setDate(at.getDate() + 1)
  return at.toISOString().replace('.000', '')
}

/** @param {import('./types.js').View} view @param {string | null} until */
function pause(view, until) {
  /** @param {string | null} value */
  const set = (value) => signed(view, '/v1/config', { type: 'config-set', values: { [PAUSE_KEY]: value } })
  if (until) {
    return h('p', {}, actionButton('Resume power saving', 'resume-saving', () => set(null), undefined, needsRole(view, ['admin'])),
      h('span', { class: 'warning' }, `Paused until ${time(until)}. All hosts stay awake.`))
  }
  return form('pause saving', ({ text }) => set(nextTime(text('until'))), field('Keep all hosts awake until', 'until', { type: 'time', value: '08:00', required: true }),
    h('button', needsRole(view, ['admin']), 'Pause power saving'))
}

/** @param {import('./types.js').View} view */
export function savingCard(view) {
  const title = 'Power saving'
  const responses = ['/v1/policies', '/v1/power'].map((path) => callBehind(path, undefined, view.redraw, REFRESH))
  for (const response of responses) if (response === undefined || response instanceof Error) return card(title, unready(response))
  const [{ policies }, power] = /** @type {[{policies: import('./policies.js').Policy[]}, {paused_until: string | null, no_saving?: string | null}]} */ (responses)
  /** @type {import('./policy.js').Shown} */
  const policy = policies.find((one) => one.name === POLICY) ?? { name: POLICY }
  const mode = policy.mode ?? 'off'
  const missing = power.paused_until ? [] : power.no_saving?.split('\n').map((line) => line.trim()) ?? []
  const question = missing.length > 0
    ? `${POLICY} saves no power yet, because ${missing.join('\n')}\n\nMake it automatic anyway?`
    : `Let ${POLICY} migrate VMs and power hosts off without approval?`
  return card([`${title} `, badge(mode)],
    h('p', {}, policy.activity && [`${POLICY}: `, ...withPlans(policy.activity.message)]),
    missing.length > 0 && h('div', { id: 'no-saving', class: 'warning' }, h('p', {}, `No power is saved, because ${missing[0]}`),
      h('ul', {}, missing.slice(1).map((line) => h('li', {}, line))),
      h('p', {}, 'To set up what is missing, and to test that the hosts wake, run: ', h('code', {}, ENABLE))),
    h('p', {}, mode !== 'auto' && actionButton(missing.length > 0 ? 'Make the policy automatic' : 'Switch power saving on', `auto ${POLICY}`,
      () => setMode(view, policy, 'auto'), question, needsRight(view, 'order')),
      pageButton('Parameters …', 'policy', POLICY)),
    h('div', { id: 'pause' }, pause(view, power.paused_until)))
}
