/** The form that approves a plan: with a change ticket where gate rules ask for one, and for as long as the plan needs. */
import { h } from './dom.js'
import { field, form } from './forms.js'
import { signed } from './parts.js'
import { count, duration, time } from './format.js'
import { lifetimeForPlan } from './lifetime.js'
import { HOUR } from './sign.js'

const LIFETIMES = [HOUR, 12 * HOUR, 72 * HOUR]

/** The rest of a drain or a return, as in agent/ctl/plan/later_plans.c. @param {import('./types.js').Plan} plan */
function laterPlans({ gate, body }) {
  const hosts = body.class === 'drain' ? body.operation?.hosts : gate?.return?.hosts
  return gate?.later_plans && hosts ? { class: body.class, hosts } : undefined
}

/** Actions that have not begun when the approval expires are cancelled. @param {import('./types.js').Plan} plan @param {number} [fixed] by skein console --lifetime */
function lifetimes(plan, fixed) {
  const needed = lifetimeForPlan(plan)
  if (fixed) return h('p', { class: fixed < needed ? 'warning' : '' }, `Valid for ${duration(fixed)}, as set by --lifetime. This plan may need ${duration(needed)}.`)
  const choices = [...new Set([...LIFETIMES, needed])].sort((a, b) => a - b)
  return h('label', {}, 'Valid for ', h('select', { name: 'lifetime' }, choices.map((ms) => h('option', { value: ms, selected: ms === needed }, count(ms / HOUR, 'hour')))))
}

/** @param {import('./types.js').Plan} plan @param {import('./types.js').View} view @param {import('./dom.js').Child} reject its button */
export function approval(plan, view, reject) {
  const later = laterPlans(plan)
  const wanted = plan.gate?.ticket // an approval without one cannot be given a second time
  /** @param {import('./forms.js').Entered} entered */
  const approve = ({ text, number }) => signed(view, `/v1/plans/${plan.id}/approvals`,
    { type: 'approve', plan: plan.id, digest: plan.digest, rollback: false, later_plans: later, ticket: text('ticket') || undefined }, number('lifetime'))
  return form(`approve ${plan.id}`, approve,
    field(wanted ? `Ticket (must match ${wanted})` : 'Ticket (optional)', 'ticket', { size: 12, required: Boolean(wanted) }),
    lifetimes(plan, view.session.lifetime_ms),
    later && h('p', {}, `Your approval also covers the later plans that migrate VMs ${later.class === 'drain' ? 'away from' : 'back to'} ${later.hosts.join(', ')}.`),
    plan.gate?.delay && h('p', { class: 'warning' }, `The plan cannot start before ${time(plan.gate.delay.until)}, because ${plan.gate.delay.reason}. It expires if your approval ends earlier.`),
    h('p', {}, h('button', { id: `approve-${plan.id}`, class: 'approve' }, 'Approve'), reject))
}
