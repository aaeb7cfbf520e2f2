/** The strip above every page: alarms first, then the running migrations or the reason why there are none. */
import { mainAlarms, remedyButton } from './alarms.js'
import { h, patch } from './dom.js'
import { count, words } from './format.js'
import { actionsOf } from './measures.js'
import { withPlans } from './parts.js'

/** @typedef {import('./types.js').Status} Status */

const SHOWN = 3 // findings or migrations that are not folded away
/** @type {Record<string, string>} */
const LABELS = { error: 'Error: ', warning: 'Warning: ' }
/** @type {Record<string, string>} */
const ACTIVITIES = { migrate: 'Migrating', wake: 'Waking', standby: 'Entering standby', start: 'Starting', restart: 'Restarting', shutdown: 'Shutting down',
  'prepare-copy': 'Preparing a copy' }

/** @param {import('./types.js').View} view */
function findings(view) {
  const alarms = mainAlarms(view.fleet.status)
  const others = alarms.length - SHOWN
  /** @param {import('./types.js').Finding} one */
  const line = (one) => h('p', { class: one.severity }, h('span', {}, LABELS[one.severity], withPlans(one.message)), ' ', remedyButton(one, view))
  return [...alarms.slice(0, SHOWN).map(line), others > 0 && h('a', { href: '#/alarms' }, count(others, 'more alarm'))]
}

/** The status names the type only of power actions, and the plans name the others. @param {import('./types.js').Fleet} fleet */
function runningActions({ status, open }) {
  /** @type {Map<string, string[]>} */
  const byType = new Map()
  for (const one of status.in_flight) {
    const planned = open.filter((plan) => plan.id === one.plan).flatMap(actionsOf).find((action) => action.id === one.action)
    const type = one.type ?? planned?.type ?? 'migrate'
    const text = type === 'migrate' ? `${one.vm} from ${one.from} to ${one.to}` : one.vm
    if (!byType.get(type)?.push(text)) byType.set(type, [text])
  }
  return h('div', {}, [...byType].map(([type, texts]) => h('p', { class: 'description' }, h('b', {}, `${ACTIVITIES[type] ?? words(type)}: `),
    texts.slice(0, SHOWN).join(', '), texts.length > SHOWN && ` and ${texts.length - SHOWN} more`)))
}

/** @param {Status} status */
const idleReasons = (status) => (status.idle_reason || 'no policy proposes a migration').split(/; (?=\w+: )/)

/** @param {Status} status */
export const idleDetails = (status) => status.in_flight.length === 0 &&
  h('details', {}, h('summary', {}, 'Why nothing is moving'), h('ul', {}, idleReasons(status).map((reason) => h('li', {}, withPlans(reason)))))

/** An idle cluster needs an explanation only if a plan waits. @param {import('./types.js').Fleet} fleet */
function activity(fleet) {
  const { status } = fleet
  if (status.stale) return h('p', {}, h('b', {}, 'There is no leader. '), 'Nothing can move, and the data on this page may be out of date.')
  if (status.in_flight.length > 0) return runningActions(fleet)
  const aboutPlan = idleReasons(status).find((reason) => /\bplan [0-9a-f]{12}\b/.test(reason))
  return aboutPlan && h('p', {}, h('b', {}, 'Why nothing is moving: '), withPlans(aboutPlan))
}

/** Omits what the page itself shows. @param {import('./types.js').View} view @param {string} page */
export function drawStatus(view, page) {
  patch('health', page !== 'alarms' && page !== 'incident' && findings(view))
  if (view.fleet.isOutdated) return // the error stays
  patch('why', page !== 'incident' && activity(view.fleet))
}
