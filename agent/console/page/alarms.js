/** One list of alarms and events, and the remedy of each alarm. */
import { commandForAll } from './actions.js'
import { call } from './api.js'
import { h } from './dom.js'
import { count, time } from './format.js'
import { choice, DURATIONS, field, form, submitButton } from './forms.js'
import { actionButton, badge, card, hostLink, longTable, orderButton, pageButton, signed, withPlans } from './parts.js'
import { readPolicy, setMode } from './policy.js'
import { needsRight } from './rights.js'
import { cutNote, eventInWords, readTimeline } from './timeline.js'

/** @typedef {import('./types.js').View} View @typedef {import('./types.js').Finding} Finding @typedef {import('./dom.js').Child} Child */
/** @typedef {import('./types.js').Status} Status */

const ACKNOWLEDGED_SECONDS = '86400'
const EVENT_SECONDS = 86_400

/**
 * The health codes without "SKEIN_", and their buttons. `about` is the finding's host, plan, policy or rule. A remedy that needs a
 * judgement opens the page with the facts.
 * @type {[string, (about: string, view: View) => Child][]}
 */
const REMEDIES = [
  ['HOST_LOST FENCE_BLOCKED', (about) => pageButton(`Confirm that ${about} is off …`, 'host', about)],
  ['HOST_SILENT RESTORE_WAITS', (about) => pageButton(`Open ${about}`, 'host', about)],
  ['WAKE_FAILED STANDBY_FAILED', (about) => pageButton(`Open ${about}`, 'host', about)],
  ['VMS_DOWN VMS_PANICKED', () => pageButton('Restart the VMs …', 'ha')],
  ['HA_UNPROTECTED HA_SHORTFALL', () => pageButton('Show the reasons', 'ha')],
  ['HA_INEFFECTIVE', () => pageButton('Sign again …', 'ha')],
  ['HOT_INLET HOT_CPU PART_FAILED', (about) => pageButton(`Drain ${about} …`, 'drain', about)],
  ['DRAIN_OVERDUE UPDATE_FAILED', (about) => pageButton('Show the drain', 'drain', about)],
  ['NEEDS_OPERATOR PLAN_STALLED', (about) => pageButton('Show the plan', 'plan', about)],
  ['BREAKER_OPEN BACKING_OFF', () => pageButton('Show the plans', 'plans')],
  ['POLICY_FAILS POLICY_BLOCKED', () => pageButton('Show the policies', 'policies')],
  ['ORDER_EXPIRES ORDER_EXPIRED ORDER_INEFFECTIVE', (about, view) => actionButton(`Make ${about} automatic`, `auto ${about}`, () => readPolicy(about).then((policy) => setMode(view, policy, 'auto')),
    undefined, needsRight(view, 'order'))],
  ['POLICIES_PAUSED', (_about, view) => orderButton(view, 'Resume the policies', '/v1/policies', { type: 'policy-resume' })],
  ['RULE_VIOLATED RULE_BLOCKS_DRAINS PLACEMENT_RULE_UNMATCHED', (about) => pageButton('Change the rule …', 'rule', about)],
  ['FROZEN', (about, view) => orderButton(view, 'End this freeze', '/v1/freezes', { type: 'unfreeze', freeze: about })],
  ['ROLL_STOPPED', () => pageButton('Resume or cancel …', 'work')],
  ['RECEIVER_FAILS', () => pageButton('Change the receivers …', 'settings')],
]

/** @param {Pick<Finding, 'code' | 'about'>} finding @param {View} view */
export const remedyButton = ({ code, about }, view) =>
  about !== undefined && REMEDIES.find(([codes]) => codes.split(' ').includes(code.replace(/^SKEIN_/, '')))?.[1](about, view)

/** The findings that need attention. @param {Status} status */
export const openAlarms = (status) => status.health.filter((one) => one.severity !== 'info' && !one.acknowledged)

/** @param {Status} status */
export const countAcknowledged = (status) => status.health.filter((one) => one.acknowledged && !one.cause).length

/** One alarm for each cause: the first of its most severe ones. Every page counts these. @param {Status} status */
export function mainAlarms(status) {
  /** @type {Map<string, Finding>} */
  const byCause = new Map()
  for (const alarm of openAlarms(status)) {
    const { code, about } = alarm.cause ?? alarm
    const known = byCause.get(`${code} ${about}`)
    const isWorse = alarm.severity === 'error' && known?.severity !== 'error'
    if (!known || isWorse) byCause.set(`${code} ${about}`, alarm)
  }
  return [...byCause.values()]
}

/** @param {Finding} finding */
function acknowledgement({ acknowledged, returned }) {
  if (acknowledged) return h('p', { class: 'small' }, `Acknowledged by ${acknowledged.person} until `, time(acknowledged.until), acknowledged.comment && `: ${acknowledged.comment}`)
  if (returned?.because === 'worse') return h('p', {}, h('b', {}, `Worse than when ${returned.person} acknowledged it.`))
  return returned && h('p', { class: 'small' }, `The acknowledgement by ${returned.person} has expired.`)
}

/** The acknowledgement of a cause covers its warnings, unless they have returned. @param {Finding} finding */
const isCoveredByCause = ({ cause, severity, returned }) => Boolean(cause) && severity !== 'error' && !returned

/** One signature covers all alarms that their cause does not cover. @param {Finding[]} alarms @param {string} name of the form @param {View} view */
export function acknowledgeForm(alarms, name, view) {
  const key = `acknowledge ${name}`
  /** @param {import('./forms.js').Entered} entered */
  const acknowledge = ({ number, text }) => {
    const named = alarms.filter((one) => !isCoveredByCause(one)).map(({ code, about, extent }) => ({ code, about, extent }))
    return signed(view, '/v1/alarms', { ...commandForAll('alarm-acknowledge', named), seconds: number('seconds'), reason: text('comment') || undefined })
  }
  return h('details', { 'data-key': key }, h('summary', {}, 'Acknowledge …'),
    form(key, acknowledge, choice('For', 'seconds', DURATIONS, ACKNOWLEDGED_SECONDS), field('Comment', 'comment', { maxlength: 120 }), submitButton(view, 'alarm-acknowledge', 'Acknowledge')))
}

/** @param {Finding} finding @param {View} view */
function acknowledgeControl(finding, view) {
  const { code, about } = finding
  if (finding.severity === 'info' || isCoveredByCause(finding)) return null
  if (finding.acknowledged) return orderButton(view, 'End the acknowledgement', '/v1/alarms', { type: 'alarm-unacknowledge', code, about })
  return acknowledgeForm([finding], `${code} ${about}`, view)
}

/** @param {Finding} finding @param {View} view */
function findingRow(finding, view) {
  const description = h('div', {}, h('p', {}, finding.cause && h('b', {}, '↳ As a result: '), withPlans(finding.message)),
    finding.next_step && h('p', { 'data-code': finding.next_step.code }, h('b', {}, 'Next: '), finding.next_step.message), acknowledgement(finding))
  return [badge(finding.acknowledged ? 'acknowledged' : finding.severity), 'now', description,
    [remedyButton(finding, view), h('p', { class: 'small' }, finding.remedy), acknowledgeControl(finding, view)]]
}

/** @param {Status} status @param {number} alerts @param {number} plans that wait for approval */
function tallyInWords(status, alerts, plans) {
  const alarms = mainAlarms(status).length
  const related = openAlarms(status).length - alarms
  const acknowledged = countAcknowledged(status)
  const open = [alarms > 0 && count(alarms, 'alarm') + (related > 0 ? ` with ${count(related, 'consequence')}` : ''),
    alerts > 0 && count(alerts, 'external alert'), plans > 0 && `${count(plans, 'plan')} to approve`].filter(Boolean)
  return (open.join(' · ') || 'Nothing needs attention') + (acknowledged > 0 ? ` · ${acknowledged} acknowledged` : '')
}

/** @param {View} view */
export async function alarmsPage(view) {
  const { status, plans } = view.fleet
  const [{ alerts = [] }, events] = await Promise.all([call('/v1/alerts').catch(() => ({})), readTimeline(`seconds=${EVENT_SECONDS}`)])
  const waiting = plans.filter((plan) => plan.state === 'PENDING_APPROVAL')
  const rows = [
    ...status.health.map((one) => findingRow(one, view)),
    ...alerts.map((/** @type {{name: string, host: string, since: string}} */ one) => [badge('alert'), time(one.since), [`${one.name} on `, hostLink(one.host)], pageButton(`Drain ${one.host} …`, 'drain', one.host)]),
    ...waiting.map((plan) => [badge(plan.state), time(plan.made_at), plan.reason, pageButton('Review the plan', 'plan', plan.id)]),
  ]
  const past = events instanceof Error ? [] : events.map((entry) => [badge('event'), time(entry.at), eventInWords(entry), null])
  return [h('h1', {}, 'Alarms and events'),
    card(tallyInWords(status, alerts.length, waiting.length),
      h('p', { class: 'small' }, events instanceof Error ? `Cannot load the events: ${events.message}` : 'The events of the last 24 hours follow the open items.'),
      rows.length + past.length > 0 && longTable(['Kind', 'Time', 'Description', 'Remedy'], [...rows, ...past], 'event', rows.length), cutNote(events))]
}
