/** Power saving: the leader's proposal for switching it on, and its pause. */
import { agentTime, call, callBehind } from './api.js'
import { h } from './dom.js'
import { sentence, time } from './format.js'
import { field, form } from './forms.js'
import { ACCEPTED, actionButton, badge, card, pageButton, signed, submitAll, unready, withPlans } from './parts.js'
import { automaticStep } from './policy.js'
import { needsRole } from './rights.js'

/**
 * @typedef {import('./types.js').View} View @typedef {import('./policy.js').Shown} Shown
 * @typedef {{params?: Record<string, unknown>, copy_disks?: boolean, default_zone?: string}} Request
 * @typedef {{code: string, message: string, details: string[], request?: Request}} Item
 *
 * @typedef {object} Proposal the response of POST /v1/power/preview
 * @property {Item[]} notes
 * @property {Record<string, string>} pinned_hosts
 * @property {Record<string, unknown>} added_params
 * @property {number} wake_tests
 * @property {string[]} [no_saving]
 * @property {Item[]} [changes]
 * @property {string} [question]
 * @property {string} [obstacle]
 * @property {Record<string, unknown>} [settings_command]
 */

const REFRESH = 15_000
const POLICY = 'night_consolidation'
const PAUSE_KEY = 'power.paused_until'

/** The last proposal, until the user leaves the page. @type {{request: Request, proposal: Proposal, policy: Shown} | null} */
let shown = null
addEventListener('hashchange', () => { shown = null })

/** @param {View} view @param {Shown} policy @param {Request} request */
async function propose(view, policy, request) {
  shown = { request, policy, proposal: await call('/v1/power/preview', request) }
  view.redraw()
  return ''
}

/** The policy puts no host into standby before its wake test, so the tests can follow later. @param {View} view @param {NonNullable<typeof shown>} seen */
async function apply(view, { request, proposal, policy }) {
  const settings = proposal.settings_command ? [{ path: '/v1/config', command: proposal.settings_command }] : []
  await submitAll(view, [...settings, await automaticStep(policy, { ...request.params, ...proposal.added_params })])
  shown = null
  view.redraw()
  return proposal.wake_tests > 0 ? `${ACCEPTED} Next, run the wake tests in the table "BMC and wake test".` : ACCEPTED
}

/** @param {Item} item */
const describe = ({ message, details }) => [h('span', {}, message), ...details.map((text) => h('div', { class: 'small' }, text))]

/** @param {View} view @param {NonNullable<typeof shown>} seen */
function proposalParts(view, seen) {
  const { request, policy, proposal: { notes, changes = [], pinned_hosts: pinned, no_saving: noSaving, question, obstacle } } = seen
  /** @param {Item} note */
  const offer = (note) => note.request && actionButton('Include this', `include ${note.code}`, () => propose(view, policy, { ...request, ...note.request }))
  const remarks = notes.map((note) => h('div', { 'data-code': note.code }, describe(note), offer(note)))
  if (noSaving) return [...remarks, h('p', { class: 'warning' }, `Power saving would have no effect, because ${noSaving[0]}`), h('ul', {}, noSaving.slice(1).map((line) => h('li', {}, line)))]
  return [...Object.entries(pinned).map(([host, reason]) => h('p', {}, `${host} stays awake, because ${reason}`)), ...remarks,
    h('h3', {}, question), h('ul', { id: 'changes' }, changes.map((change) => h('li', { 'data-code': change.code }, describe(change)))),
    obstacle ? h('p', { class: 'warning' }, sentence(obstacle))
      : h('p', {}, actionButton('Make these changes', 'best saving', () => apply(view, seen), undefined, needsRole(view, ['admin'])))]
}

/** The next moment with this time of day in the reader's zone. @param {string} clock such as 08:00 */
function nextTime(clock) {
  const [hours = 0, minutes = 0] = clock.split(':').map(Number)
  const at = new Date(agentTime())
  at.setHours(hours, minutes, 0, 0)
  if (at.getTime() <= agentTime()) at.setDate(at.getDate() + 1)
  return at.toISOString().replace('.000', '')
}

/** @param {View} view @param {string | null} until */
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

/** @param {View} view */
export function savingCard(view) {
  const title = 'Power saving'
  const responses = ['/v1/policies', '/v1/power'].map((path) => callBehind(path, undefined, view.redraw, REFRESH))
  for (const response of responses) if (response === undefined || response instanceof Error) return card(title, unready(response))
  const [{ policies }, power] = /** @type {[{policies: import('./policies.js').Policy[]}, {paused_until: string | null, no_saving?: string | null}]} */ (responses)
  /** @type {Shown} */
  const policy = policies.find((one) => one.name === POLICY) ?? { name: POLICY }
  const mode = policy.mode ?? 'off'
  const missing = power.paused_until || mode !== 'auto' ? [] : power.no_saving?.split('\n').map((line) => line.trim()) ?? []
  const request = { default_zone: new Intl.DateTimeFormat().resolvedOptions().timeZone }
  return card([`${title} `, badge(power.paused_until ? 'paused' : mode)],
    h('p', {}, policy.activity && [`${POLICY}: `, ...withPlans(policy.activity.message)]),
    h('div', { id: 'no-saving', class: 'warning' }, missing.length > 0 && [h('p', {}, `No power is saved, because ${missing[0]}`), h('ul', {}, missing.slice(1).map((line) => h('li', {}, line)))]),
    h('p', {}, actionButton(mode === 'auto' ? 'Check what else could sleep …' : 'Switch power saving on …', 'propose saving', () => propose(view, policy, request)),
      pageButton('Parameters …', 'policy', POLICY)),
    h('div', { id: 'proposal' }, shown && proposalParts(view, shown)),
    h('div', { id: 'pause' }, pause(view, power.paused_until)))
}
