/** Who moved what, when and why: the records of skein history. */
import { callSeldom } from './api.js'
import { h } from './dom.js'
import { duration, memory, sentence, time } from './format.js'
import { badge, card, longTable, planLink, vmLink } from './parts.js'

/**
 * @typedef {object} Entry
 * @property {string} at
 * @property {string} event
 * @property {string | null} vm
 * @property {string | null} uuid
 * @property {string | null} host
 * @property {string | null} to
 * @property {string | null} state
 * @property {string | null} person
 * @property {string | null} approvers
 * @property {string | null} reason
 * @property {string | null} plan
 * @property {string | null} message
 * @property {number | null} downtime_ms
 * @property {number} [transferred_mib]
 * @property {number} [saved_mib]
 * @property {{key: string, old: string | null, new: string | null}[]} [changes]
 */

const LIMIT = 1000

/** @typedef {Entry[] & {total?: number}} Entries */

/** The newest first; an Error if the leader is unavailable or too old. @param {string} query @returns {Promise<Entries | Error>} */
export const readTimeline = (query) => callSeldom(`/v1/timeline?limit=${LIMIT}&${query}`).then(({ records, total }) => Object.assign(records.toReversed(), { total }), (error) => error)

/** @param {Entries | Error} entries */
export const cutNote = (entries) => !(entries instanceof Error) && entries.length < (entries.total ?? 0) &&
  h('p', { class: 'small' }, `These are the newest ${entries.length} of ${entries.total} records. For the others, run `, h('code', {}, 'skein history'), '.')

/** @param {Entry} entry */
export function whyOf({ plan, reason, changes = [] }) {
  if (plan) return planLink(plan, reason ?? plan)
  const values = changes.map((one) => (one.old === null && one.new === null ? one.key : `${one.key}: ${one.old ?? 'unset'} → ${one.new ?? 'unset'}`))
  return sentence(reason) + (values.length > 0 ? ` (${values.join('; ')})` : '')
}

/** @param {Entry} entry */
function row(entry) {
  const { vm, uuid, host, to, state, downtime_ms: downtime, transferred_mib: sent, saved_mib: saved } = entry
  const prefix = entry.event === 'prepare-copy' ? 'prepare-copy ' : ''
  return [time(entry.at), to ? `${prefix}${host ?? '?'} → ${to}` : `${entry.event} ${host ?? ''}`, vm && uuid && vmLink(vm, uuid),
    state && [badge(state), typeof downtime === 'number' && ` downtime ${duration(downtime)}`,
      sent !== undefined && ` · sent ${memory(sent)}`, saved !== undefined && ` · ${memory(saved)} was already there`, entry.message && ` ${entry.message}`],
    entry.person ?? entry.approvers, whyOf(entry)]
}

/** The same in one line. @param {Entry} entry */
export function eventInWords(entry) {
  const { vm, uuid, host, to, state, person, message } = entry
  return [entry.event, vm && ' ', vm && uuid && vmLink(vm, uuid), host && ` ${host}`, to && ` → ${to}`, person && ` by ${person}`,
    state && ' ', state && badge(state), entry.reason && ': ', whyOf(entry), message && ` ${sentence(message)}`]
}

/** @param {string} title @param {Entry[] | Error} entries */
export function timelineOf(title, entries) {
  if (entries instanceof Error) return card(title, h('p', {}, `Cannot load the history: ${entries.message}`))
  return card(title, entries.length === 0 ? h('p', {}, 'There are no records.') : longTable(['Time', 'Event', 'VM', 'Result', 'By', 'Reason'], entries.map(row), 'record'), cutNote(entries))
}

/** @param {string} title @param {string} query */
export const timelineCard = async (title, query) => timelineOf(title, await readTimeline(query))
