/** The newest roll (`skein roll`): the fleet is worked on host by host. */
import { h } from './dom.js'
import { count, sentence, time } from './format.js'
import { badge, card, hostLink, longTable, orderButton } from './parts.js'
import { progressNote } from './progress.js'

/**
 * @typedef {{host: string, stage: string, failed: boolean, moves: number, vms: number, message: string}} RollHost
 * @typedef {{id: string, state: string, over: boolean, message: string, program: string, person: string, since: string, moves: number, hosts: RollHost[], progress?: import('./types.js').WorkProgress}} Roll
 */

/** What needs a look comes first. */
const STAGES = ['working', 'draining', 'asked', 'waiting', 'done', 'left-out', 'skipped']
const ENDED = ['done', 'left-out', 'skipped']

/** @param {Roll} roll @param {import('./types.js').View} view */
function buttons({ id, state, over, hosts }, view) {
  /** @param {string} label @param {string} verb @param {Record<string, unknown>} [more] */
  const button = (label, verb, more = {}) => orderButton(view, label, '/v1/roll', { type: `roll-${verb}`, roll: id, ...more })
  const failed = hosts.filter((one) => one.failed).map((one) => one.host)
  if (over || state === 'cancelled') return []
  return [state === 'running' ? button('Pause', 'pause') : button('Resume', 'resume'),
    state === 'stopped' && failed.length > 0 && button(`Resume without ${failed.join(', ')}`, 'resume', { skip: true }), button('Cancel', 'cancel')]
}

/** @param {Roll} roll @param {import('./types.js').View} view */
export function rollCard(roll, view) {
  const hosts = [...roll.hosts].sort((a, b) => Number(b.failed) - Number(a.failed) || STAGES.indexOf(a.stage) - STAGES.indexOf(b.stage))
  const ended = hosts.filter((one) => ENDED.includes(one.stage)).length
  return card([`Rolling update: ${roll.program} `, badge(roll.state)],
    h('p', { class: 'small' }, `Started by ${roll.person}, ${time(roll.since)}`),
    h('p', {}, h('progress', { max: hosts.length, value: ended, 'aria-label': 'Finished hosts' }),
      `${ended} of ${count(hosts.length, 'host')} finished, with ${count(roll.moves, 'migration')}.`),
    roll.progress ? progressNote(roll.progress) : h('p', { class: roll.state === 'stopped' && 'warning' }, sentence(roll.message)),
    longTable(['Host', 'Stage', 'VMs migrated', 'Current VMs', 'Details'],
      hosts.map((one) => [hostLink(one.host), badge(one.failed ? 'failed' : one.stage), one.moves, one.vms, sentence(one.message)]), 'host'),
    h('p', {}, buttons(roll, view)))
}
