/** What several pages show alike. */
import { h, patch } from './dom.js'
import { count, sentence, words } from './format.js'
import { overheats } from './measures.js'
import { order } from './sign.js'

/** @typedef {import('./dom.js').Child} Child @typedef {import('./types.js').View} View */

const ROWS = 12 // of a long list that are shown unfolded

/** @param {string} name */
export const hostAddress = (name) => `#/host/${encodeURIComponent(name)}`

/** @param {string} name */
export const hostLink = (name) => h('a', { href: hostAddress(name) }, name)

/** @param {string} name @param {string} uuid */
export const vmLink = (name, uuid) => h('a', { href: `#/vm/${encodeURIComponent(uuid)}` }, name)

/** @param {string} id @param {string} text */
export const planLink = (id, text) => h('a', { href: `#/plan/${encodeURIComponent(id)}` }, text)

/** An agent's sentence, in which the plans that it names are links. @param {string | null | undefined} text */
export const withPlans = (text) => sentence(text).split(/(?<=\bplan )([0-9a-f]{12})\b/).map((part, i) => (i % 2 ? planLink(part, part) : part))

/** In place of the list of plans. @param {Error} error */
export const plansUnread = (error) => ({ plans: [], unread: `Cannot load the plans. ${sentence(error.message)}` })

/** What a small tile shows by signs. @param {import('./types.js').Tile} tile */
export const tileInWords = (tile) =>
  `${count(tile.count, 'VM')}${tile.leave ? `, ${tile.leave} outgoing` : ''}${tile.arrive ? `, ${tile.arrive} incoming` : ''}${tile.stay ? `, ${tile.stay} cannot move` : ''}`

/** @type {[string, RegExp][]} */
const TONES = [
  ['good', /^automatic$/],
  ['wants', /^(pending approval|ongoing|approved|draining|working|rolling back)$/],
  ['good', /^(succeeded|done|up|running|ok)$/],
  ['bad', /^(failed|partial|needs operator|offline|unreachable|quarantine|crashed|down|broken|fails|errors|suspended|too hot)$/],
]

/** The state of a plan, a move, a host, a VM or a policy. @param {string} state */
export function badge(state) {
  const text = words(state)
  return h('span', { class: `badge ${TONES.find(([, states]) => states.test(text))?.[0] ?? ''}` }, text)
}

/** @param {import('./types.js').Host} host */
export const heatBadge = (host) => overheats(host) && h('span', { class: 'badge bad' }, `too hot: ${overheats(host)}`)

/** On a phone each row becomes a block, and its cells name their columns. @param {string[]} titles @param {(Child | Child[])[][]} rows */
export function table(titles, rows) {
  return h('table', {},
    h('thead', {}, h('tr', {}, titles.map((title) => h('th', { scope: 'col' }, title)))),
    h('tbody', {}, rows.map((cells) => h('tr', {}, cells.map((cell, i) =>
      (i === 0 ? h('th', { scope: 'row' }, cell) : h('td', { 'data-title': titles[i] }, cell)))))))
}

/** The same with all but the first rows folded away. @param {string[]} titles @param {(Child | Child[])[][]} rows @param {string} thing */
export function longTable(titles, rows, thing) {
  if (rows.length <= 2 * ROWS) return table(titles, rows)
  return h('div', {}, table(titles, rows.slice(0, ROWS)),
    h('details', {}, h('summary', {}, count(rows.length - ROWS, `more ${thing}`)), table(titles, rows.slice(ROWS))))
}

/** @param {Child | Child[]} title @param {...(Child | Child[])} children */
export const card = (title, ...children) => h('section', { class: 'card' }, h('h2', {}, title), ...children)

/** Large numbers side by side. @param {[string, Child | Child[]][]} pairs */
export const figures = (pairs) => h('dl', { class: 'figures' }, pairs.map(([term, value]) => h('div', {}, h('dt', {}, term), h('dd', {}, value))))

/** @param {import('./types.js').Refusal[]} refused */
export function refusals(refused) {
  return longTable(['VM', 'Host', 'Reason', 'Possible if'],
    refused.map((one) => [one.vm ?? '–', one.host ? hostLink(one.host) : 'any', sentence(one.message), sentence(one.relax?.text)]), 'refusal')
}

/** What became of the last thing that the person did; it stays until it is closed or the page changes. @param {string} text */
export function say(text, failed = false) {
  patch('said', text && h('p', { class: failed && 'failed' }, text, ' ', h('button', { type: 'button', click: () => say('') }, 'Close')))
}

let working = false

/** One at a time: a second click signs nothing twice. @param {() => Promise<string>} work resolves to what is said then */
export async function attempt(work) {
  if (working) return
  working = true
  await work().then(say, (/** @type {Error} */ error) => say(error.message, true))
  working = false
}

/**
 * Sign a command and hand it in. A plan that comes of it is shown.
 * @param {View} view @param {string} path @param {Record<string, unknown>} command @param {number} [lifetime]
 */
export function send(view, path, command, lifetime) {
  void attempt(async () => {
    say('Waiting for your signature …')
    const answer = await order(path, command, view.session, lifetime)
    if (answer.request) location.hash = `#/plan/${answer.plan}`
    view.refresh()
    return 'Signed, and accepted by the voters.'
  })
}

/** @param {View} view @param {string} label @param {string} path @param {{type: string} & Record<string, unknown>} command */
export function orderButton(view, label, path, command) {
  const id = `${command.type}-${command.plan ?? command.to ?? command.hosts ?? command.freeze ?? command.skip}` // under a finger it never turns into another button
  return h('button', { type: 'button', id, class: command.type, click: () => send(view, path, command) }, label)
}
