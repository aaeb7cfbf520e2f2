/** What several pages show alike. */
import { call, forget } from './api.js'
import { h, patch } from './dom.js'
import { count, sentence, time, words } from './format.js'
import { overheats } from './measures.js'
import { needsRight } from './rights.js'
import { seal, sealBatch } from './sign.js'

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
 * @typedef {{path: string, command: Record<string, unknown>, source?: string}} Step a command, with the text of the policy version that it names
 * @typedef {Step & {effects: string[], warnings: import('./types.js').Warning[]}} Previewed
 */

/**
 * Gets the agent's preview of a command. Returns the command with the revision of that preview, or null if it would change nothing.
 * @param {View} view @param {Step} step @returns {Promise<Previewed | null>}
 */
async function fetchPreview(view, step) {
  const { command, source } = step
  /** @type {{changed?: boolean | null, effects?: {message: string}[], warnings?: import('./types.js').Warning[], expected?: string | null, risks?: boolean}} */
  const { changed, effects = [], warnings = [], expected, risks } = await call('/v1/commands/check', { command, source, user: view.fleet.rights.user }).catch((error) => {
    if (error.message.endsWith('cannot be checked')) return {} // by a leader of 0.7.0
    if (error.code === 'CAPACITY' && !command.force && /^(rule-|config-set$)/.test(String(command.type))) return { risks: true }
    view.refresh() // a refusal often means that the page is out of date
    throw error
  })
  if (risks) return fetchPreview(view, { ...step, command: { ...command, force: true } }) // the refusal becomes a warning
  if (changed === false) return null
  return { ...step, command: { ...command, expected: expected ?? undefined }, effects: effects.map((one) => sentence(one.message)), warnings }
}

/**
 * Previews the commands of one signature, and asks the user if there is a warning or a question. Returns those that change something.
 * @param {View} view @param {Step[]} steps @param {string} [question]
 */
async function previewAll(view, steps, question) {
  const previews = (await Promise.all(steps.map((step) => fetchPreview(view, step)))).filter((one) => one !== null)
  const changes = previews.flatMap((one) => one.effects).map((effect) => `\n  - ${effect}`).join('')
  const warnings = previews.flatMap((one) => one.warnings).map((one) => `Warning: ${warningText(one)}.`)
  const asks = previews.length > 0 && (warnings.length > 0 || question)
  if (asks && !confirm([changes && `Changes:${changes}`, ...warnings, question ?? 'Sign it anyway?'].filter(Boolean).join('\n\n'))) throw new Error('Nothing was signed.')
  return previews
}

/** For a command that is sent to several routes. @param {View} view @param {Record<string, unknown>} command */
export const previewed = async (view, command) => (await previewAll(view, [{ path: '', command }]))[0]?.command ?? null

/**
 * Previews the commands, signs them once, and hands them in. The voters apply all or none. Returns the agent's response and the effects
 * when the page shows the result, or null if there was nothing to change.
 * @param {View} view @param {Step[]} steps @param {number} [lifetime] of a single command @param {string} [question]
 */
export async function submitAll(view, steps, lifetime, question) {
  const previews = await previewAll(view, steps, question)
  const [first] = previews
  if (!first) return null
  const effects = previews.flatMap((one) => one.effects)
  if (view.session.signs === 'passkey') say(['Waiting for your signature …', ...effects].join(' '))
  const answer = previews.length === 1 ? await call(first.path, { ...await seal(first.command, view.session, lifetime), source: first.source })
    : await call('/v1/commands', (await sealBatch(previews.map((one) => one.command), view.session)).map((envelope, i) => ({ ...envelope, source: previews[i]?.source })))
  forget()
  await view.refresh()
  return { answer, effects }
}

/**
 * The same for one command. Returns only the response.
 * @param {View} view @param {string} path @param {Record<string, unknown>} command @param {number} [lifetime]
 */
export const submit = async (view, path, command, lifetime) => (await submitAll(view, [{ path, command }], lifetime))?.answer ?? null

/**
 * The same, and opens the plan that the command creates. Returns the message for the user, with the effects.
 * @param {View} view @param {string} path @param {Record<string, unknown>} command @param {number} [lifetime] @param {string} [source] @param {string} [question]
 */
export async function signed(view, path, command, lifetime, source, question) {
  say('Signing …')
  const result = await submitAll(view, [{ path, command, source }], lifetime, question)
  if (!result) return UNCHANGED
  if (result.answer?.request) location.hash = `#/plan/${result.answer.plan}`
  return result.effects.length > 0 ? `${ACCEPTED} Changes: ${result.effects.join(' ')}` : ACCEPTED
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
  actionButton(label, `${command.type} ${JSON.stringify(command)}`, () => signed(view, path, command, lifetime, undefined, question), undefined, needsRight(view, command.type))
