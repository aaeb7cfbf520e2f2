/** The commands that change a policy, and the page with its parameters. */
import { call, callBehind } from './api.js'
import { h } from './dom.js'
import { byName, count, sentence } from './format.js'
import { choice, field, form } from './forms.js'
import { ACCEPTED, card, longTable, refusals, say, submit, unready } from './parts.js'

/**
 * @typedef {import('./types.js').View} View @typedef {import('./policies.js').Policy} Policy
 * @typedef {{type: string, default: unknown, min?: number | string, max?: number | string, unit?: string, doc?: string, choices?: string, main?: boolean}} Parameter
 * @typedef {{digest: string, class: string, description?: string, source: string, parameters: Record<string, Parameter>}} Version
 * @typedef {{policy: string, digest: string, policy_digest?: string, moves_per_hour: number, until_revoked?: boolean} & Record<string, unknown>} Order
 */

// The defaults and the copied limits are those of skein policy auto.
const MOVES = 60
const DRAIN_MOVES = 200
const MOVES_MAX = 1000
const MAIN_PARAMETERS = 5 // of a policy that marks none as main
const LIMITS = ['moves_per_hour', 'hosts', 'max_actions', 'windows', 'rollback', 'alerts_from']
/** @type {Record<string, string>} */
const UNITS = { celsius: '°C', percent: '%' }

/** A shipped policy that the cluster has never run has no record. @param {string} name @returns {Promise<Partial<Policy>>} */
const readPolicy = async (name) => (await call('/v1/policies')).policies.find((/** @type {Policy} */ one) => one.name === name) ?? {}

/** @param {string} policy @param {Record<string, unknown>} params */
const versionRequest = (policy, params) => ({ kind: 'version', policy, params })

/** A rolling update is listed as an order too, but names no version. @param {string} name @returns {Promise<Order[]>} */
const ordersOf = async (name) => (await call('/v1/orders')).orders.filter((/** @type {Order} */ one) => one.policy === name && one.policy_digest)

/** Signs a standing order that lasts until it is revoked. @param {View} view @param {string} name @param {Version} version */
async function automate(view, name, version) {
  const orders = await ordersOf(name)
  const current = orders.findLast((one) => one.until_revoked) ?? orders.findLast((one) => one.moves_per_hour > 0) ?? orders.at(-1)
  const limits = Object.fromEntries(LIMITS.flatMap((key) => (current?.[key] ? [[key, current[key]]] : [])))
  if (current?.until_revoked && current.classes) limits.classes = current.classes // a new version must not widen the approval
  const moves = Math.max(version.class === 'drain' ? DRAIN_MOVES : MOVES, Math.min(view.fleet.status.vms, MOVES_MAX))
  await submit(view, '/v1/orders', { type: 'order', name, policy: name, policy_digest: version.digest, until_revoked: true, moves_per_hour: moves, rollback: false, ...limits })
}

/** @param {View} view @param {string} type @param {string} name @param {Version} version */
const store = (view, type, name, { digest, source }) => submit(view, '/v1/policies', { type, policy: name, digest, source })

/** @param {View} view @param {string} name @param {string} mode off, shadow, manual or auto */
export async function setMode(view, name, mode) {
  const policy = await readPolicy(name)
  /** @param {string} to */
  const switchTo = (to) => submit(view, '/v1/policies', { type: 'policy-switch', policy: name, to })
  if (mode === 'off') return switchTo(mode).then(() => ACCEPTED)
  /** @type {Version} */
  const version = await call('/v1/previews', versionRequest(name, {}))
  if (mode === 'shadow') {
    if (!policy.active && !policy.shadow) await store(view, 'policy-shadow', name, version)
    return switchTo(mode).then(() => ACCEPTED)
  }
  const isActive = version.digest === policy.active?.digest
  if (mode === 'auto' && !(isActive && policy.automation?.level === 'auto' && !policy.automation.expires_at)) await automate(view, name, version)
  if (mode === 'manual') {
    for (const order of await ordersOf(name)) if (order.moves_per_hour > 0) await submit(view, '/v1/orders', { type: 'order-remove', order: order.digest })
  }
  if (!isActive) await store(view, 'policy-promote', name, version)
  if (policy.switched) await switchTo('on')
  return ACCEPTED
}

/** The leader loads the new version before anything is signed. @param {View} view @param {string} name @param {Record<string, unknown>} params */
async function setParameters(view, name, params) {
  if (Object.keys(params).length === 0) return 'No value was changed.'
  /** @type {[Version, Partial<Policy>]} */
  const [version, { automation, mode, shadow }] = await Promise.all([call('/v1/previews', versionRequest(name, params)), readPolicy(name)])
  if (mode === 'shadow' && shadow) return store(view, 'policy-shadow', name, version).then(() => ACCEPTED)
  const automatic = automation?.level === 'auto'
  if (automatic && !automation.expires_at) await automate(view, name, version) // first, so that a refusal changes nothing
  await store(view, 'policy-promote', name, version)
  return automatic && automation.expires_at ? `${ACCEPTED} The time-limited standing order does not cover the new version, so the plans need approval.` : ACCEPTED
}

/** @param {string} name @param {Parameter} declared @param {string} value */
function parameterField(name, { type, min, max, unit, doc, choices, default: usual }, value) {
  const options = type === 'boolean' ? ['true', 'false'] : choices?.split(', ')
  const range = [min !== undefined && `at least ${min}`, max !== undefined && `at most ${max}`]
  return h('div', { class: 'parameter' },
    options ? choice(name, name, options.map((one) => [one, one]), value) : field(name, name, { value, size: 14, required: type !== 'string' }),
    h('span', { class: 'small' }, doc, ` (${[unit ?? UNITS[type], `default ${JSON.stringify(usual)}`, ...range].filter(Boolean).join(', ')})`))
}

/** The policy itself reads any other text, such as a duration. @param {string} text @param {Parameter} declared */
function typed(text, { type }) {
  if (type === 'boolean') return text === 'true'
  return type === 'string' || type === 'choice' || !Number.isFinite(Number(text)) ? text : Number(text)
}

/** A Lua table has no order, so this finds each parameter's declaration in the source. @param {Version} version */
function inDeclaredOrder({ parameters, source }) {
  const declared = [...source.matchAll(/(\w+)\s*=\s*\{/g)].map((match) => match[1])
  return Object.entries(parameters).sort(([a], [b]) => declared.indexOf(a) - declared.indexOf(b) || byName(a, b))
}

/** The last preview, until the user leaves the page. @type {import('./dom.js').Child} */
let preview
addEventListener('hashchange', () => { preview = null })

/** @param {View} view @param {string} name @param {Record<string, unknown>} params */
async function previewPlan(view, name, params) {
  say('Planning …')
  /** @type {{plan: import('./types.js').Plan['body']}} */
  const { plan } = await call('/v1/previews', { ...versionRequest(name, params), plan: true })
  const actions = plan.steps.flatMap((step) => step.actions)
  const values = Object.entries(params).map(([key, value]) => `${key} = ${value}`).join(', ') || 'the current values'
  preview = card(`Preview with ${values}`,
    h('p', {}, `If it ran now, the policy would propose ${actions.length > 0 ? count(actions.length, 'action') : 'nothing'}: ${sentence(plan.reason)}`),
    actions.length > 0 && longTable(['Action', 'VM', 'Hosts', 'Reason'],
      actions.map((one) => [one.type, one.vm, one.type === 'migrate' ? `${one.from} → ${one.to}` : one.host, one.reason]), 'action'),
    plan.refused?.length > 0 && refusals(plan.refused))
  view.redraw()
  return 'The preview is below the form. Nothing was changed.'
}

/** @param {View} view */
export async function policyPage(view) {
  const name = view.argument
  const title = h('h1', {}, `Parameters of ${name}`)
  /** @type {Version | Error | undefined} */
  const version = callBehind('/v1/previews', versionRequest(name, {}), view.redraw, 60_000)
  const policy = await readPolicy(name)
  if (version === undefined || version instanceof Error) return [title, unready(version)]
  const last = (policy.mode === 'shadow' ? policy.shadow : null) ?? policy.active ?? policy.shadow ?? policy.retired // the version that ran last, selected as the leader does
  const set = { ...policy.configured_params, ...last?.params }
  const all = inDeclaredOrder(version).map(([key, declared]) => ({ key, declared, value: String(set[key] ?? declared.default) }))
  /** @param {import('./forms.js').Entered} entered */
  const changes = ({ text }) => Object.fromEntries(all.filter(({ key, value }) => text(key) !== value).map(({ key, declared }) => [key, typed(text(key), declared)]))
  const marked = all.filter(({ declared }) => declared.main)
  const main = marked.length > 0 ? marked : all.slice(0, MAIN_PARAMETERS)
  const others = all.filter((one) => !main.includes(one))
  /** @param {typeof all} list */
  const fields = (list) => list.map(({ key, declared, value }) => parameterField(key, declared, value))
  return [title, h('p', { class: 'description' }, version.description), card('Values', all.length === 0 ? h('p', {}, 'This policy has no parameters.') : [
    h('p', { class: 'small' }, policy.active || policy.shadow ? 'Saving creates a new version of the policy, which stays off, in shadow mode, manual or automatic.' : 'Saving activates the policy. Its plans need approval.'),
    form(`parameters ${last?.digest}`, (entered) => (entered.button === 'preview' ? previewPlan : setParameters)(view, name, changes(entered)), fields(main),
      others.length > 0 && h('details', { class: 'parameters' }, h('summary', {}, count(others.length, 'more parameter')), fields(others)),
      h('button', { class: 'best' }, 'Save the parameters'), h('button', { value: 'preview' }, 'Preview the plan'))]), preview]
}
