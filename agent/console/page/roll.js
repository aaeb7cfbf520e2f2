/** The newest roll (`skein roll`): the fleet is worked on host by host. */
import { call } from './api.js'
import { h } from './dom.js'
import { byName, count, sentence, time } from './format.js'
import { checkbox, deliberateForm, field, submitButton } from './forms.js'
import { badge, card, hostLink, longTable, orderButton, signed } from './parts.js'
import { progressNote } from './progress.js'
import { HOUR } from './sign.js'

/**
 * @typedef {{host: string, stage: string, failed: boolean, moves: number, vms: number, message: string}} RollHost
 * @typedef {{id: string, state: string, over: boolean, message: string, program: string, person: string, since: string, moves: number, hosts: RollHost[], progress?: import('./types.js').WorkProgress}} Roll
 */

/** What needs a look comes first. */
const STAGES = ['working', 'draining', 'asked', 'waiting', 'done', 'left-out', 'skipped']
const PASSED_OVER = ['left-out', 'skipped']

/** @param {Roll} roll @param {import('./types.js').View} view */
function buttons({ id, state, over, hosts }, view) {
  /** @param {string} label @param {string} verb @param {Record<string, unknown>} [more] */
  const button = (label, verb, more = {}) => orderButton(view, label, '/v1/roll', { type: `roll-${verb}`, roll: id, ...more })
  const failed = hosts.filter((one) => one.failed).map((one) => one.host)
  if (over || state === 'cancelled') return []
  return [state === 'running' ? button('Pause', 'pause') : button('Resume', 'resume'),
    state === 'stopped' && failed.length > 0 && failed.length < hosts.length && button(`Resume without ${failed.join(', ')}`, 'resume', { skip: true }), button('Cancel', 'cancel')]
}

/** @param {Roll} roll @param {import('./types.js').View} view */
export function rollCard(roll, view) {
  const hosts = [...roll.hosts].sort((a, b) => Number(b.failed) - Number(a.failed) || STAGES.indexOf(a.stage) - STAGES.indexOf(b.stage))
  const updated = hosts.filter((one) => one.stage === 'done' && !one.failed).length
  const skipped = hosts.filter((one) => PASSED_OVER.includes(one.stage)).length
  return card([`Rolling update: ${roll.program} `, badge(roll.state)],
    h('p', { class: 'small' }, `Started by ${roll.person}, ${time(roll.since)}`),
    h('p', {}, h('progress', { max: hosts.length, value: updated, 'aria-label': 'Updated hosts' }),
      `${updated} of ${count(hosts.length, 'host')} updated${skipped > 0 ? `, ${skipped} skipped` : ''}, with ${count(roll.moves, 'migration')}.`),
    roll.progress ? progressNote(roll.progress) : h('p', { class: roll.state === 'stopped' && 'warning' }, sentence(roll.message)),
    longTable(['Host', 'Stage', 'VMs migrated', 'Current VMs', 'Details'],
      hosts.map((one) => [hostLink(one.host), badge(one.failed ? 'failed' : one.stage), one.moves, one.vms, sentence(one.message)]), 'host'),
    h('p', {}, buttons(roll, view)))
}

const LIFETIME = 24 * HOUR // the default of skein roll start

const OBSTACLES_SHOWN = 5

/** Asks the user if the agent's forecast has a host that cannot be drained. A backup only delays its host. @param {string[]} hosts */
async function confirmForecast(hosts) {
  /** @type {{blocked: {host: string, vm?: string | null, code: string, message: string}[]}} */
  const { blocked } = await call('/v1/previews', { kind: 'roll', waiting: hosts })
  const lines = blocked.filter((one) => one.code !== 'BACKUP').map(({ host, vm, message }) => `${host} cannot be drained: ${vm ? `VM ${vm}: ` : ''}${message}.`)
  if (lines.length === 0) return
  const omitted = lines.length > OBSTACLES_SHOWN ? [`For all ${lines.length} obstacles, run: skein roll start --dry-run`] : []
  const question = [...lines.slice(0, OBSTACLES_SHOWN), ...omitted, 'Start anyway? Hosts that cannot be drained go last.']
  if (!confirm(question.join('\n\n'))) throw new Error('Nothing was signed.')
}

/** @param {import('./types.js').View} view */
export function startRollCard(view) {
  const names = view.fleet.hosts.map((host) => host.name).sort(byName)
  /** @param {import('./forms.js').Entered} entered */
  const start = async ({ text, all }) => {
    if (all('hosts').length === 0) throw new Error('Choose at least one host.')
    await confirmForecast(all('hosts'))
    return signed(view, '/v1/roll', { type: 'roll', hosts: all('hosts'), program: text('program'), reason: text('reason') || undefined }, LIFETIME)
  }
  return card('Rolling update', h('details', {}, h('summary', {}, 'Start a rolling update …'),
    h('p', {}, 'Skein drains one host at a time, runs the script from that host’s hooks/roll directory, and returns the host to service. Your signature approves these migrations for 24 hours.'),
    deliberateForm('roll', start, field('Script', 'program', { required: true, placeholder: 'patch', size: 12 }), field('Reason', 'reason', { maxlength: 120 }),
      h('p', {}, names.map((name) => checkbox(`${name} `, 'hosts', { value: name, checked: true }))), submitButton(view, 'roll', 'Start the rolling update'))))
}
