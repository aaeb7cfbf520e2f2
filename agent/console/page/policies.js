/** What the policies want, how they fare, and what their next versions would have done otherwise. */
import { call } from './api.js'
import { h } from './dom.js'
import { byName, count, quoted, sentence, time } from './format.js'
import { modeSwitch } from './forms.js'
import { actionButton, badge, card, longTable, orderButton, pageButton, refusals, signedBy, table, vmLink, withPlans } from './parts.js'
import { activateShadow, setMode } from './policy.js'
import { needsRight, needsRole } from './rights.js'

/**
 * @typedef {{vm: string | null, uuid: string | null, from: string | null, to: string | null, reason: string | null}} Move
 * @typedef {{digest: string, person: string | null, since: string, params?: Record<string, unknown>}} Version
 *
 * @typedef {object} Run
 * @property {string | null} at
 * @property {string | null} outcome
 * @property {Move[] | null} moves
 * @property {import('./types.js').Refusal[] | null} refused
 * @property {{hooks?: Record<string, {errors: number, last_error?: string}>, params?: Record<string, unknown>} | null} health
 * @property {{reason: string}} [broken]
 * @property {number} [agreed] of a version in shadow: how often it wanted what the active one wanted ...
 * @property {number} [differed] ... and how often not
 *
 * @typedef {{level: string, emergencies_only?: boolean, person?: string, moves_per_hour?: number, expires_at?: string | null, problem?: string | null}} Level
 * @typedef {{name: string, state: string, active: Version | null, previous: Version | null, shadow: Version | null, retired?: Version | null, run: Run | null, shadow_run: Run | null, automation?: Level, mode?: string, switched?: object | null, built_in?: boolean, shipped_differs?: boolean, configured_params?: Record<string, unknown>, revision?: string | null, activity?: {code: string, message: string, at: string | null}, limits?: Limits}} Policy
 * @typedef {{hosts?: string[], windows?: string[], max_actions?: number, moves_per_hour?: number}} Limits
 */

/** The values of the last evaluation; without one, the values that differ from the defaults. @param {Version} version @param {Run | null} run @param {Policy} policy */
function parameters(version, run, { configured_params: configured }) {
  const evaluated = run?.broken ? undefined : run?.health?.params
  const values = Object.entries(evaluated ?? { ...configured, ...version.params }).sort(([a], [b]) => byName(a, b)).map(([name, value]) => `${name} = ${JSON.stringify(value)}`)
  if (!evaluated) values.push(values.length > 0 ? 'otherwise the defaults' : 'the defaults')
  return values.join(', ') || 'none'
}

/** @param {Policy} policy */
function versions(policy) {
  /** @type {[string, Version | null, Run | null][]} */
  const stages = [['In shadow', policy.shadow, policy.shadow_run], ['Active', policy.active, policy.run], ['Previous', policy.previous, null]]
  return table(['Stage', 'Version', 'Since', 'Signed by', 'Parameters'], stages.flatMap(([stage, one, run]) =>
    (one ? [[stage, h('code', {}, one.digest.slice(0, 12)), time(one.since), one.person ?? 'from the configuration', parameters(one, run, policy)]] : [])))
}

/** @param {Run | null} run */
function troubles(run) {
  const hooks = Object.entries(run?.health?.hooks ?? {}).filter(([, hook]) => hook.errors > 0)
  return h('ul', { class: 'warning' }, run?.broken && h('li', {}, `The active version cannot run, so the previous version runs instead: ${run.broken.reason}`),
    hooks.map(([name, hook]) => h('li', {}, `${name} failed ${count(hook.errors, 'time')}: ${hook.last_error}`)))
}

/** The VMs with which the two versions would do different things. @param {Move[]} active @param {Move[]} shadow */
function differences(active, shadow) {
  /** @param {Move[]} moves */
  const byVm = (moves) => new Map(moves.flatMap((one) => (one.uuid ? [[one.uuid, one]] : [])))
  const [a, b] = [byVm(active), byVm(shadow)]
  /** @param {Move | undefined} one */
  const does = (one) => (one ? `migrate to ${one.to}` : 'no migration')
  const rows = [...new Map([...a, ...b])].filter(([uuid]) => a.get(uuid)?.to !== b.get(uuid)?.to)
    .map(([uuid, one]) => [vmLink(one.vm ?? uuid, uuid), does(a.get(uuid)), does(b.get(uuid)), one.reason])
  return rows.length === 0 ? h('p', {}, 'At the moment, the shadow version would do the same as the active version.') : longTable(['VM', 'Active version', 'Shadow version', 'Reason'], rows, 'VM')
}

/** @param {Policy} policy @param {import('./types.js').View} view */
function inShadow(policy, view) {
  const { name, run, shadow_run: shadow } = policy
  return h('div', {}, h('h3', {}, 'What the shadow version would do'),
    h('p', {}, sentence(shadow?.outcome) || 'The shadow version has not been evaluated yet.'),
    shadow?.outcome && [differences(run?.moves ?? [], shadow.moves ?? []), troubles(shadow),
      h('p', {}, `So far, the shadow version agreed with the active version ${count(shadow.agreed ?? 0, 'time')}, and differed ${count(shadow.differed ?? 0, 'time')}.`)],
    h('p', {}, actionButton('Activate the shadow version', `promote ${name}`, () => activateShadow(view, policy), undefined, needsRight(view, 'policy-promote')),
      h('span', { class: 'small' }, 'A shadow version creates no plans.')))
}

/** @param {Limits} limits */
export const limitsInWords = ({ moves_per_hour: moves = 0, max_actions: actions, hosts, windows }) => [`up to ${count(moves, 'migration')} per hour`,
  actions && `${count(actions, 'action')} per plan`, hosts?.length && `only on ${hosts.join(', ')}`, windows?.length && `only during ${windows.join(', ')}`].filter(Boolean).join(', ')

/** The automation level, and whether a standing order approves the plans. @param {Policy} policy */
function automation({ active, automation: level, limits }) {
  if (level?.problem) return h('p', { class: 'warning' }, `Automation is suspended: ${level.problem}. To resume it, choose auto.`)
  if (!active || !level) return null
  return h('p', { class: 'small' }, level.level === 'auto'
    ? `Automatic${level.emergencies_only ? ' in emergencies' : ''} until ${level.expires_at ? time(level.expires_at) : 'revoked'}: ${limitsInWords(limits ?? level)}, signed by ${level.person}.`
    : ['Not automatic: the plans need approval.', limits?.moves_per_hour ? ` The level auto keeps its limits: ${limitsInWords(limits)}.` : ''])
}

/** @param {import('./policy.js').Shown} policy @param {import('./types.js').View} view */
function controls(policy, view) {
  const modes = policy.built_in ? ['manual', 'auto'] : ['off', 'shadow', 'manual', 'auto']
  /** Without an active version, the level manual also activates one. @param {string} to */
  const rights = (to) => {
    if (to === 'manual') return needsRole(view, policy.active || policy.built_in ? ['approver', 'admin'] : ['admin'])
    if (to === 'shadow' && !policy.active && !policy.shadow) return needsRight(view, 'policy-shadow')
    return needsRight(view, to === 'auto' ? 'order' : 'policy-switch')
  }
  return h('p', { class: 'toolbar' }, modeSwitch(`State of ${policy.name}`, modes, policy.mode ?? '', (to) => setMode(view, policy, to), rights), pageButton('Parameters …', 'policy', policy.name))
}

/** @param {Policy} policy */
function update({ name, automation: level, shipped_differs: differs }) {
  return differs && h('p', { class: 'small' }, 'The shipped version differs from the active version. To activate it: ',
    h('code', {}, level?.level === 'manual' || level?.expires_at ? `skein policy manual --upgrade ${quoted(name)}` : `skein policy auto --upgrade ${quoted(name)}`))
}

/** @param {Policy} policy @param {import('./types.js').View} view */
function one(policy, view) {
  const { run, activity } = policy
  const refused = run?.refused ?? []
  return card([policy.name, ' ', badge(policy.state)],
    controls(policy, view),
    h('p', { 'data-code': activity?.code }, withPlans(activity?.message), activity?.at && h('span', { class: 'small' }, ` (${time(activity.at)})`)),
    automation(policy),
    update(policy),
    troubles(run),
    h('div', {}, refused.length > 0 && h('details', {}, h('summary', {}, `${count(refused.length, 'move')} refused`), refusals(refused))),
    versions(policy),
    policy.shadow && inShadow(policy, view))
}

/** @param {{person: string, since: string, reason: string | null} | null} paused @param {import('./types.js').View} view */
function pause(paused, view) {
  return h('p', {}, paused ? [orderButton(view, 'Resume the policies', '/v1/policies', { type: 'policy-resume' }), h('span', { class: 'warning' }, `Paused by ${signedBy(paused)}`)]
    : [orderButton(view, 'Pause all policies', '/v1/policies', { type: 'policy-pause' }), h('span', { class: 'small' }, 'Users and high availability keep working.')])
}

/** @param {import('./types.js').View} view */
export async function policiesPage(view) {
  /** @type {{policies: Policy[], available?: string[], paused?: Parameters<typeof pause>[0]}} */
  const { policies, available = [], paused } = await call('/v1/policies')
  return [h('h1', {}, 'Policies'),
    h('p', { class: 'small' }, 'A policy is off, in shadow mode (it is evaluated but creates no plans), manual (its plans need approval) or automatic.'),
    h('p', { id: 'levels', class: 'warning' }, needsRole(view, ['approver', 'admin']).disabled && 'Your role cannot switch a policy on, or take it out of shadow mode. Ask an approver or an admin.'),
    paused !== undefined && pause(paused, view),
    ...policies.map((policy) => one(policy, view)),
    available.length > 0 && card('Shipped policies that are not in use', table(['Policy', 'State'], available.map((name) => [name, controls({ name, mode: 'off' }, view)])))]
}
