/** The form that approves a plan: with a change ticket where gate rules ask for one, and for as long as the plan needs. */
import { h } from './dom.js'
import { field, form } from './forms.js'
import { signed } from './parts.js'
import { time } from './format.js'
import { HOUR } from './sign.js'

const LIFETIMES = [{ label: '1 hour', ms: HOUR }, { label: '12 hours', ms: 12 * HOUR }, { label: '3 days', ms: 72 * HOUR }]

/** Moves that have not begun when the approval ends are cancelled: the wait and twice the expected time are offered. @param {import('./types.js').Plan} plan */
function lifetimes(plan) {
  const wait = plan.gate?.delay ? Date.parse(plan.gate.delay.until) - Date.now() : 0
  const enough = LIFETIMES.find(({ ms }) => ms >= wait + 2 * (plan.body.predicted?.makespan_ms ?? 0)) ?? LIFETIMES.at(-1)
  return h('label', {}, 'Valid for ', h('select', { name: 'lifetime' }, LIFETIMES.map((one) => h('option', { value: one.ms, selected: one === enough }, one.label))))
}

/** @param {import('./types.js').Plan} plan @param {import('./types.js').View} view @param {import('./dom.js').Child} reject its button */
export function approval(plan, view, reject) {
  const wanted = plan.gate?.ticket // an approval without one cannot be given a second time
  /** @param {import('./forms.js').Entered} entered */
  const approve = ({ text, number }) => signed(view, `/v1/plans/${plan.id}/approvals`,
    { type: 'approve', plan: plan.id, digest: plan.digest, rollback: false, ticket: text('ticket') || undefined }, number('lifetime'))
  return form(`approve ${plan.id}`, approve,
    field(wanted ? `Ticket (must match ${wanted})` : 'Ticket (optional)', 'ticket', { size: 12, required: Boolean(wanted) }),
    view.session.signs === 'passkey' && lifetimes(plan),
    plan.gate?.delay && h('p', { class: 'warning' }, `The plan cannot start before ${time(plan.gate.delay.until)}, because ${plan.gate.delay.reason}. It expires if your approval ends earlier.`),
    h('p', {}, h('button', { id: `approve-${plan.id}`, class: 'approve' }, 'Approve'), reject))
}
