/** The strip above every page: alarms first, then the running migrations or the reason why there are none. */
import { remedyButton, worstFirst } from './alarms.js'
import { h, patch } from './dom.js'
import { count } from './format.js'
import { withPlans } from './parts.js'

/** @typedef {import('./types.js').Status} Status */

const SHOWN = 3 // findings or migrations that are not folded away
/** @type {Record<string, string>} */
const LABELS = { error: 'Error: ', warning: 'Warning: ' }

/** @param {import('./types.js').View} view */
function findings(view) {
  const all = worstFirst(view.fleet.status.health)
  /** @param {import('./types.js').Finding} one */
  const line = (one) => h('p', { class: one.severity }, h('span', {}, LABELS[one.severity], withPlans(one.message)), ' ', remedyButton(one, view))
  return [...all.slice(0, SHOWN).map(line), all.length > SHOWN && h('a', { href: '#/alarms' }, count(all.length - SHOWN, 'more alarm'))]
}

/** The policies' results are folded away, except those that name a plan. @param {Status} status */
function activity({ idle_reason: idle, in_flight: moving, stale }) {
  if (stale) return h('p', {}, h('b', {}, 'There is no leader. '), 'Nothing can move, and the data on this page may be out of date.')
  if (moving.length > 0) {
    return h('p', {}, h('b', {}, 'Migrating: '), moving.slice(0, SHOWN).map((one) => `${one.vm} from ${one.from} to ${one.to}`).join(', '),
      moving.length > SHOWN && ` and ${moving.length - SHOWN} more`)
  }
  const reasons = (idle || 'no policy proposes a migration').split(/; (?=\w+: )/)
  const aboutPlan = reasons.find((reason) => /\bplan [0-9a-f]{12}\b/.test(reason))
  if (reasons.length === 1 && aboutPlan) return h('p', {}, h('b', {}, 'Why nothing is moving: '), withPlans(aboutPlan))
  return h('div', {}, h('p', {}, aboutPlan && withPlans(aboutPlan)),
    h('details', {}, h('summary', {}, 'Why nothing is moving'), h('ul', {}, reasons.map((reason) => h('li', {}, withPlans(reason))))))
}

/** @param {import('./types.js').View} view @param {boolean} listsAlarms the page itself lists the alarms */
export function drawStatus(view, listsAlarms) {
  patch('health', !listsAlarms && findings(view))
  patch('why', activity(view.fleet.status))
}
