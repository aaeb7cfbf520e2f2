/** What several pages show alike. */
import { call, forget } from './api.js'
import { h, patch } from './dom.js'
import { count, sentence, time, words } from './format.js'
import { overheats } from './measures.js'
import { needsRight } from './rights.js'
import { seal } from './sign.js'

/** @typedef {import('./dom.js').Child} Child @typedef {import('./types.js').View} View */

const ROWS = 12 // of a long list that are shown unfolded
const NAMED = 30 // the maximum number of hosts or VMs that one cell lists

export const ACCEPTED = 'Signed, and accepted by the voters.'
const UNCHANGED = 'This changes nothing, so nothing was signed.'

/** @param {string} name */
export const hostAddress = (name) => `#/host/${encodeURIComponent(name)}`

/** @param {string} name */
export const hostLink = (name) => h('a', { href: hostAddress(name) }, name)

/** @param {string} name @param {string} uuid */
export const vmLink = (name, uuid) => h('a', { href: `#/vm/${encodeURIComponent(uuid)}` }, name)

/** @param {string} id @param {string} text */
export const planLink = (id, text) => h('a', { href: `#/plan/${encodeURIComponent(id)}` }, text)

/** A link that looks like a button; nothing if that page is open. @param {string} label @param {string} page @param {string} [argument] */
export function pageButton(label, page, argument) {
  const href = `#/${page}${argument ? `/${encodeURIComponent(argument)}` : ''}`
  return href !== location.hash && h('span', { class: 'button' }, h('a', { href }, label))
}

/** @param {Child[]} links */
export const listed = (links) => [...links.slice(0, NAMED).flatMap((link, i) => [i > 0 && ', ', link]), links.length > NAMED && ` and ${links.length - NAMED} more`]

/** @param {{person: string, since: string, reason?: string | null}} command */
export const signedBy = ({ person, since, reason }) => `${person}, ${time(since)}${reason ? `: ${reason}` : ''}`

/** In place of a response of callBehind that is pending or has failed. @param {Error | undefined} error */
export const unready = (error) => (error ? h('p', { class: 'warning' }, sentence(error.message)) : h('p', {}, 'Loading …'))

/** An agent's sentence, in which the plans that it names are links. @param {string | null | undefined} text */
export const withPlans = (text) => sentence(text).split(/(?<=\bplan )([0-9a-f]{12})\b/).map((part, i) => (i % 2 ? planLink(part, part) : part))

/** The agent's explanation of a VM or a host. @param {{reasons: import('./destinations.js').Reason[]} | Error | undefined} why */
export function reasonList(why) {
  /** @param {import('./destinations.js').Reason} reason */
  const line = ({ code, message, remedy, plan }) => h('p', { 'data-code': code }, h('span', {}, sentence(message)),
    plan && [' (', planLink(plan, 'plan'), ')'], remedy && [' Try: ', h('code', {}, remedy)])
  return why === undefined || why instanceof Error ? unready(why) : h('div', { id: 'reasons' }, why.reasons.map(line))
}

/** In place of the list of plans. @param {Error} error */
export const plansUnread = (error) => ({ plans: [], unread: `Cannot load the plans. ${sentence(error.message)}` })

/** What a small tile shows by signs. @param {import('./types.js').Tile} tile */
export const tileInWords = (tile) =>
  `${count(tile.count, 'VM')}${tile.leave ? `, ${tile.leave} outgoing` : ''}${tile.arrive ? `, ${tile.arrive} incoming` : ''}${tile.stay ? `, ${tile.stay} cannot move` : ''}`

/** @type {[string, RegExp][]} */
const TONES = [
  ['good', /^(enabled|protected|holds|succeeded|done|up|running|ok|resolved)$/],
  ['busy', /^(ongoing|approved|draining|working|rolling back)$/],
  ['wants', /^(pending approval|blocked)$/],
  ['bad', /^(warning|alert|violated|at risk|partial|quarantine|fails|errors|suspended)$/],
  ['severe', /^(error|failed|needs operator|offline|unreachable|crashed|panicked|io-error|down|broken|too hot)$/],
]

/** The state of a plan, a move, a host, a VM or a policy. @param {string} state */
export function badge(state) {
  const text = words(state)
  return h('span', { class: `badge ${TONES.find(([, states]) => states.test(text))?.[0] ?? ''}` }, text)
}

/** @param {import('./types.js').Host} host */
export const heatBadge = (host) => overheats(host) && h('span', { class: 'badge severe' }, `too hot: ${overheats(host)}`)

/** On a phone each row becomes a block, and its cells name their columns. @param {string[]} titles @param {(Child | Child[])[][]} rows */
export function table(titles, rows) {
  return h('table', {},
    h('thead', {}, h('tr', {}, titles.map((title) => h('th', { scope: 'col' }, title)))),
    h('tbody', {}, rows.map((cells) => h('tr', {}, cells.map((cell, i) =>
      (i === 0 ? h('th', { scope: 'row' }, cell) : h('td', { 'data-title': titles[i] }, cell)))))))
}

/**
 * The same with all but the first rows folded away.
 * @param {string[]} titles @param {(Child | Child[])[][]} rows @param {string} thing @param {number} [important] further rows that stay unfolded
 */
export function longTable(titles, rows, thing, important = 0) {
  const shown = important + ROWS
  if (rows.length <= shown + ROWS) return table(titles, rows)
  return h('div', {}, table(titles, rows.slice(0, shown)),
    h('details', {}, h('summary', {}, count(rows.length - shown, `more ${thing}`)), table(titles, rows.slice(shown))))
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

/** @type {WeakSet<EventTarget>} */
const working = new WeakSet()

/**
 * A control does one thing at a time, so a double click signs nothing twice. Other controls stay usable.
 * @param {Event} event @param {() => Promise<string>} work resolves to what is said then
 */
export async function attempt(event, work) {
  const control = /** @type {Element} */ (event.currentTarget)
  if (working.has(control)) return
  working.add(control)
  control.setAttribute('aria-busy', 'true')
  await work().then(say, (/** @type {Error} */ error) => say(sentence(error.message), true))
  control.removeAttribute('aria-busy')
  working.delete(control)
}

/** @param {import('./types.js').Warning} warning */
export const warningText = ({ message, remedy }) => `${sentence(message)}${remedy ? `; ${sentence(remedy)}` : ''}`

/**
 * Gets the agent's preview of a command, and asks the user if it has warnings. Returns the command with the revision that the user has
 * seen, or null if it would change nothing.
 * @param {View} view @param {Record<string, unknown>} command @returns {Promise<Record<string, unknown> | null>}
 */
export async function previewed(view, command) {
  /** @type {{changed?: boolean | null, warnings?: import('./types.js').Warning[], expected?: string | null, risks?: boolean}} */
  const { changed, warnings = [], expected, risks } = await call('/v1/commands/check', { command, user: view.fleet.rights.user }).catch((error) => {
    if (error.message.endsWith('cannot be checked')) return {}
    if (error.code === 'CAPACITY' && !command.force && /^(rule-|config-set$)/.test(String(command.type))) return { risks: true }
    view.refresh() // a refusal often means that the page is out of date
    throw error
  })
  if (risks) return previewed(view, { ...command, force: true }) // the refusal becomes a warning
  if (changed === false) return null
  const question = [...warnings.map((one) => `Warning: ${warningText(one)}.`), 'Sign it anyway?'].join('\n\n')
  if (warnings.length > 0 && !confirm(question)) throw new Error('Nothing was signed.')
  return { ...command, expected: expected ?? undefined }
}

/**
 * Previews and signs a command, and hands it in. Returns the agent's response when the page shows the result, or null if there was
 * nothing to change.
 * @param {View} view @param {string} path @param {Record<string, unknown>} command @param {number} [lifetime] @param {string} [source] of the policy version that it names
 */
export async function submit(view, path, command, lifetime, source) {
  const checked = await previewed(view, command)
  if (!checked) return null
  if (view.session.signs === 'passkey') say('Waiting for your signature …')
  const answer = await call(path, { ...await seal(checked, view.session, lifetime), source })
  forget()
  await view.refresh()
  return answer
}

/**
 * The same, and opens the plan that the command creates. Returns the message for the user.
 * @param {View} view @param {string} path @param {Record<string, unknown>} command @param {number} [lifetime] @param {string} [source]
 */
export async function signed(view, path, command, lifetime, source) {
  say('Signing …')
  const answer = await submit(view, path, command, lifetime, source)
  if (answer?.request) location.hash = `#/plan/${answer.plan}`
  return answer ? ACCEPTED : UNCHANGED
}

/**
 * A redraw never turns the button into one with another key while a finger is on it.
 * @param {string} label @param {string} key its first word is the button's class @param {() => Promise<string>} work @param {string} [question] is asked first
 * @param {Record<string, import('./dom.js').Value>} [attributes]
 */
export function actionButton(label, key, work, question, attributes = {}) {
  /** @param {Event} event */
  const click = (event) => void attempt(event, async () => (!question || confirm(question) ? work() : ''))
  return h('button', { type: 'button', 'data-key': key, class: key.split(' ')[0], click, ...attributes }, label)
}

/** @param {View} view @param {string} label @param {string} path @param {{type: string} & Record<string, unknown>} command @param {string} [question] @param {number} [lifetime] */
export const orderButton = (view, label, path, command, question, lifetime) =>
  actionButton(label, `${command.type} ${JSON.stringify(command)}`, () => signed(view, path, command, lifetime), question, needsRight(view, command.type))
