/** What people have ordered: a roll, drains and maintenance, freezes, holds, standing orders. */
import { call } from './api.js'
import { h } from './dom.js'
import { count, time } from './format.js'
import { badge, card, hostLink, longTable, orderButton, planLink, refusals, send, table, vmLink } from './parts.js'
import { rollCard } from './roll.js'

/**
 * @typedef {import('./types.js').View} View
 * @typedef {{person: string, reason: string, since: string}} Order
 * @typedef {{vm: string, uuid: string}} Named
 *
 * @typedef {object} Drain
 * @property {string} host
 * @property {string} state
 * @property {Named[]} vms those that still run there
 * @property {Named[]} away those that have left
 * @property {number} moving
 * @property {string | null} deadline
 * @property {string | null} [outcome]
 * @property {import('./types.js').PlanSummary[]} plans
 * @property {import('./types.js').Refusal[]} blocked
 */

const FREEZES = [{ label: '1 hour', seconds: 3600 }, { label: '4 hours', seconds: 14_400 }, { label: '1 day', seconds: 86_400 }]

/** @param {Order} order */
const by = ({ person, since, reason }) => `${person}, ${time(since)}${reason ? `: ${reason}` : ''}`

/** @param {Drain & Order} work @param {View} view */
function onHost(work, view) {
  const { host, state, vms, away } = work
  /** @param {string} label @param {string} type */
  const button = (label, type) => orderButton(view, label, '/v1/maintenance', { type, hosts: [host] })
  const all = vms.length + away.length
  return card([hostLink(host), ' ', badge(state)],
    h('p', { class: 'small' }, `Requested by ${by(work)}`, work.deadline && ` · deadline ${time(work.deadline)}`),
    h('p', {}, state === 'cordoned' ? `The host accepts no new VMs. It runs ${count(vms.length, 'VM')}.`
      : [h('progress', { max: all || 1, value: all ? away.length : 1, 'aria-label': `VMs that have left ${host}` }),
          vms.length === 0 ? `The host is empty after migrating ${count(away.length, 'VM')}.` : `${away.length} of ${count(all, 'VM')} have left, ${work.moving} migrating now.`]),
    h('ul', { class: 'steps' }, work.plans.map((plan) => h('li', {}, badge(plan.state), ' ', planLink(plan.id, `${plan.reason} (${count(plan.actions, 'action')})`)))),
    h('div', {}, work.blocked.length > 0 && [h('h3', {}, 'VMs that cannot migrate'), refusals(work.blocked)]),
    h('p', {}, state === 'draining' && vms.length === 0 && button('Begin maintenance', 'maintenance'),
      state === 'cordoned' ? button('Uncordon', 'uncordon') : button('Restore the host and migrate its VMs back', 'restore')))
}

/** @param {(Order & {id: string, until: string})[]} freezes @param {View} view */
function freeze(freezes, view) {
  /** @param {Event} event */
  const submit = (event) => {
    event.preventDefault()
    const form = new FormData(/** @type {HTMLFormElement} */ (event.target))
    send(view, '/v1/freezes', { type: 'freeze', seconds: Number(form.get('seconds')), reason: String(form.get('reason')) })
  }
  return card('Freeze', h('p', {}, 'A freeze stops new migrations in the whole cluster, and suspends high availability. Running migrations finish.'),
    h('ul', { class: 'steps' }, freezes.map((one) => h('li', {}, h('p', { class: 'warning' }, `Frozen until ${time(one.until)} by ${by(one)}`),
      orderButton(view, 'End this freeze', '/v1/freezes', { type: 'unfreeze', freeze: one.id })))),
    h('form', { submit },
      h('label', {}, 'For ', h('select', { name: 'seconds' }, FREEZES.map(({ label, seconds }) => h('option', { value: seconds }, label)))),
      h('label', {}, 'Reason ', h('input', { name: 'reason', maxlength: 120 })), h('button', { class: 'freeze' }, 'Freeze')))
}

/** @param {(Order & Named & {until: string})[]} holds */
function held(holds) {
  return holds.length > 0 && card('VMs pinned to their host (holds)',
    longTable(['VM', 'Until', 'Requested by'], holds.map((one) => [vmLink(one.vm, one.uuid), time(one.until), by(one)]), 'VM'))
}

/** @param {(Order & {name: string, policy: string, moves_per_hour: number, windows?: string[], expires_at: string, until_revoked?: boolean})[]} orders */
function standing(orders) {
  return orders.length > 0 && card('Standing orders', h('p', {}, 'A standing order approves the plans of one policy automatically, within limits.'),
    table(['Name', 'Policy', 'Limits', 'Until', 'Signed by'], orders.map((one) =>
      [one.name, one.policy, [`${count(one.moves_per_hour, 'move')} per hour`, ...one.windows ?? []].join(', '), one.until_revoked ? 'no expiry' : time(one.expires_at), by(one)])))
}

/** @param {View} view */
export async function workPage(view) {
  const [{ roll }, { hosts }, { freezes }, { holds }, { orders }] = await Promise.all([
    call('/v1/roll').catch(() => ({})), // older agents know none
    ...['maintenance', 'freezes', 'holds', 'orders'].map((name) => call(`/v1/${name}`))])
  return [h('h1', {}, 'Operations'),
    h('div', {}, roll && rollCard(roll, view)),
    h('div', {}, hosts.length > 0 ? hosts.map((/** @type {Drain & Order} */ one) => onHost(one, view))
      : card('Drains and maintenance', h('p', {}, 'No host is drained, cordoned or in maintenance. To drain a host, open it on the ', h('a', { href: '#/fleet' }, 'Fleet'), ' page.'))),
    freeze(freezes, view), held(holds), standing(orders)]
}
