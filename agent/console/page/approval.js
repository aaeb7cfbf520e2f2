/** The form that approves, rejects or withdraws a waiting plan. */
import { h } from './dom.js'
import { deliberateForm, field, submitButton } from './forms.js'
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

/** @param {import('./types.js').Plan} plan @param {import('./types.js').View} view */
export function approval(plan, view) {
  const later = laterPlans(plan)
  const wanted = plan.gate?.ticket // an approval without one cannot be given a second time
  const isOwn = Boolean(plan.author) && plan.author === view.session.person
  const isBarred = plan.gate?.barred?.includes(view.session.person ?? '')
  /** @param {import('./forms.js').Entered} entered */
  const decide = ({ text, number, button: type }) => {
    const command = { type, plan: plan.id, digest: plan.digest, reason: text('reason') || undefined, ticket: text('ticket') || undefined }
    if (type === 'approve') return signed(view, `/v1/plans/${plan.id}/approvals`, { ...command, rollback: false, later_plans: later }, number('lifetime'))
    return signed(view, `/v1/plans/${plan.id}/${type === 'reject' ? 'approvals' : 'cancel'}`, command)
  }
  return deliberateForm(`approve ${plan.id}`, decide,
    field('Reason (optional)', 'reason', { maxlength: 120 }),
    field(wanted ? `Ticket (must match ${wanted})` : 'Ticket (optional)', 'ticket', { size: 12, required: Boolean(wanted) }),
    lifetimes(plan, view.session.lifetime_ms),
    later && h('p', {}, `Your approval also covers the later plans that migrate VMs ${later.class === 'drain' ? 'away from' : 'back to'} ${later.hosts.join(', ')}.`),
    plan.gate?.delay && h('p', { class: 'warning' }, `The plan cannot start before ${time(plan.gate.delay.until)}, because ${plan.gate.delay.reason}. It expires if your approval ends earlier.`),
    isBarred && h('p', { class: 'warning' }, 'You have asked for this work, so another user must approve the plan.'),
    h('p', {}, submitButton(view, 'approve', 'Approve', { id: `approve-${plan.id}`, class: 'approve', value: 'approve', disabled: isBarred }),
      submitButton(view, 'reject', 'Reject', { class: 'reject', value: 'reject', formnovalidate: true }),
      isOwn && submitButton(view, 'cancel', 'Withdraw', { class: 'cancel', value: 'cancel', formnovalidate: true })))
}
