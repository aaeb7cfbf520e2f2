/** What people have ordered: a roll, drains and maintenance, freezes, holds, standing orders. */
import { call } from './api.js'
import { h } from './dom.js'
import { drainCard } from './drain.js'
import { time } from './format.js'
import { checkbox, choice, DURATIONS, field, form, submitButton } from './forms.js'
import { holdsCard, readHolds } from './holds.js'
import { card, orderButton, signed, signedBy, table } from './parts.js'
import { limitsInWords } from './policies.js'
import { powerCard } from './power.js'
import { rollCard, startRollCard } from './roll.js'
import { savingCard } from './saving.js'

/** @typedef {import('./types.js').View} View @typedef {{person: string, reason: string, since: string}} Order */

/** @param {(Order & {id: string, until: string, suspends_ha?: boolean, shutdown?: boolean})[]} freezes @param {View} view */
function freeze(freezes, view) {
  return card('Freeze', h('p', {}, 'A freeze stops new migrations in the whole cluster, and by default suspends high availability. Running migrations finish.'),
    h('ul', { class: 'steps' }, freezes.filter((one) => !one.shutdown).map((one) => h('li', {},
      h('p', { class: 'warning' }, `Frozen until ${time(one.until)} by ${signedBy(one)}`, one.suspends_ha === false && ' (high availability keeps working)'),
      orderButton(view, 'End this freeze', '/v1/freezes', { type: 'unfreeze', freeze: one.id })))),
    form('freeze', ({ number, text }) => signed(view, '/v1/freezes', { type: 'freeze', seconds: number('seconds'), reason: text('reason'), keep_ha: text('keep_ha') ? true : undefined }),
      choice('For', 'seconds', DURATIONS), field('Reason', 'reason', { maxlength: 120 }), checkbox('Keep high availability working', 'keep_ha'),
      submitButton(view, 'freeze', 'Freeze', { class: 'freeze' })))
}

/** @param {(Order & {name: string, policy: string, moves_per_hour: number, windows?: string[], expires_at: string, until_revoked?: boolean})[]} orders */
function standing(orders) {
  return orders.length > 0 && card('Standing orders', h('p', {}, 'A standing order approves the plans of one policy automatically, within limits.'),
    table(['Name', 'Policy', 'Limits', 'Until', 'Signed by'], orders.map((one) =>
      [one.name, one.policy, limitsInWords(one), one.until_revoked ? 'no expiry' : time(one.expires_at), signedBy(one)])))
}

/** @param {View} view */
export async function workPage(view) {
  const [{ roll }, { hosts }, { freezes }, { orders }, holds] = await Promise.all([
    ...['roll', 'maintenance', 'freezes', 'orders'].map((name) => call(`/v1/${name}`)), readHolds()])
  return [h('h1', {}, 'Operations'),
    h('div', {}, roll && rollCard(roll, view)),
    h('div', {}, (!roll || roll.over) && startRollCard(view)),
    h('div', {}, hosts.length > 0 ? hosts.map((/** @type {import('./drain.js').Drain} */ one) => drainCard(one, view))
      : card('Drains and maintenance', h('p', {}, 'No host is drained, cordoned or in maintenance. To drain a host, open it on the ', h('a', { href: '#/fleet' }, 'Fleet'), ' page.'))),
    freeze(freezes, view), holdsCard(holds, view), h('div', {}, standing(orders)), savingCard(view), powerCard(view)]
}
