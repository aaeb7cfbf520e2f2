/** The commands that change a policy, and the page with its parameters. */
import { call, callBehind } from './api.js'
import { h } from './dom.js'
import { byName, count, sentence } from './format.js'
import { choice, field, form, submitButton } from './forms.js'
import { card, longTable, refusals, say, signed, unready } from './parts.js'
import { needsRight } from './rights.js'

/**
 * @typedef {import('./types.js').View} View @typedef {import('./policies.js').Policy} Policy @typedef {Partial<Policy> & {name: string}} Shown
 * @typedef {{type: string, default: unknown, min?: number | string, max?: number | string, unit?: string, doc?: string, choices?: string, main?: boolean}} Parameter
 * @typedef {{digest: string, class: string, description?: string, source: string, parameters: Record<string, Parameter>, limits: Record<string, unknown>}} Version
 */

const MAIN_PARAMETERS = 5 // of a policy that marks none as main
/** @type {Record<string, string>} */
const UNITS = { celsius: '°C', percent: '%' }

/** A shipped policy that the cluster has never run has no record. @param {string} name @returns {Promise<Shown>} */
export const readPolicy = async (name) => (await call('/v1/policies')).policies.find((/** @type {Policy} */ one) => one.name === name) ?? { name }

/** Without a digest, the agent takes the shipped version. @param {string} policy @param {string | undefined} digest @param {Record<string, unknown>} params */
const versionRequest = (policy, digest, params) => ({ kind: 'version', policy, digest, params })

/**
 * Returns the one command that gives a policy its level and its version. The agent refuses it if the policy is no longer as the page shows it.
 * @param {Shown} policy @param {string} level off, shadow, manual, on or auto @param {Version} [version] required for auto
 * @returns {import('./parts.js').Step}
 */
function levelStep({ name, revision }, level, version) {
  const common = { policy: name, expected: revision ?? undefined }
  const source = version?.source
  if (level !== 'auto') return { path: '/v1/policies', command: { type: 'policy-switch', ...common, to: level, digest: version?.digest }, source }
  return { path: '/v1/orders', command: { type: 'order', ...common, name, policy_digest: version?.digest, until_revoked: true, activate: true, ...version?.limits }, source }
}

/** @param {View} view @param {Shown} policy @param {string} level @param {Version} [version] */
function setLevel(view, policy, level, version) {
  const { path, command, source } = levelStep(policy, level, version)
  return signed(view, path, command, undefined, source)
}

/** The active version stays. A trial in shadow mode is activated only if there is no other. @param {View} view @param {Shown} policy @param {string} mode */
export async function setMode(view, policy, mode) {
  const stored = policy.active ?? policy.shadow ?? policy.retired
  const hasVersion = policy.active || policy.built_in || (mode === 'shadow' && policy.shadow)
  if (mode === 'off' || (hasVersion && mode !== 'auto')) return setLevel(view, policy, mode)
  return setLevel(view, policy, mode, await call('/v1/previews', versionRequest(policy.name, stored?.digest, {})))
}

/** Returns the command for the level auto, with changed parameters. @param {Shown} policy @param {Record<string, unknown>} params */
export async function automaticStep(policy, params) {
  const stored = policy.active ?? policy.shadow ?? policy.retired
  return levelStep(policy, 'auto', await call('/v1/previews', versionRequest(policy.name, stored?.digest, params)))
}

/** A time-limited standing order cannot be carried over to another version. @param {Shown} policy */
function levelToKeep({ mode = 'manual', automation, active }) {
  if (mode === 'auto' && automation?.expires_at) return 'on'
  if (automation?.level === 'suspended' && mode === 'manual') return 'on'
  return mode === 'off' && !active ? 'manual' : mode
}

/** @param {View} view @param {Shown} policy */
export async function activateShadow(view, policy) {
  const isAutomatic = policy.automation?.level === 'auto' && !policy.automation.expires_at
  return setLevel(view, policy, isAutomatic ? 'auto' : 'on', await call('/v1/previews', versionRequest(policy.name, policy.shadow?.digest, {})))
}

/**
 * The leader loads the new version before anything is signed.
 * @param {View} view @param {Shown} policy @param {string | undefined} digest of the version that the form shows @param {Record<string, unknown>} params @param {boolean} isTrial
 */
async function setParameters(view, policy, digest, params, isTrial) {
  if (Object.keys(params).length === 0) return 'No value was changed.'
  /** @type {Version} */
  const version = await call('/v1/previews', versionRequest(policy.name, digest, params))
  if (!isTrial) return setLevel(view, policy, levelToKeep(policy), version)
  if (policy.mode === 'off') return setLevel(view, policy, 'shadow', version)
  return signed(view, '/v1/policies', { type: 'policy-shadow', policy: policy.name, digest: version.digest, source: version.source, expected: policy.revision ?? undefined })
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

/** @param {View} view @param {string} name @param {string | undefined} digest @param {Record<string, unknown>} params */
async function previewPlan(view, name, digest, params) {
  say('Planning …')
  /** @type {{plan: import('./types.js').Plan['body']}} */
  const { plan } = await call('/v1/previews', { ...versionRequest(name, digest, params), plan: true })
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
  const policy = await readPolicy(name)
  const last = (policy.mode === 'shadow' ? policy.shadow : null) ?? policy.active ?? policy.shadow ?? policy.retired // the version that ran last
  /** @type {Version | Error | undefined} */
  const version = callBehind('/v1/previews', versionRequest(name, last?.digest, {}), view.redraw, 60_000)
  if (version === undefined || version instanceof Error) return [title, unready(version)]
  const set = { ...policy.configured_params, ...last?.params }
  const all = inDeclaredOrder(version).map(([key, declared]) => ({ key, declared, value: String(set[key] ?? declared.default) }))
  /** @param {import('./forms.js').Entered} entered */
  const changes = ({ text }) => Object.fromEntries(all.filter(({ key, value }) => text(key) !== value).map(({ key, declared }) => [key, typed(text(key), declared)]))
  const marked = all.filter(({ declared }) => declared.main)
  const main = marked.length > 0 ? marked : all.slice(0, MAIN_PARAMETERS)
  const others = all.filter((one) => !main.includes(one))
  /** @param {typeof all} list */
  const fields = (list) => list.map(({ key, declared, value }) => parameterField(key, declared, value))
  /** @param {import('./forms.js').Entered} entered */
  const save = (entered) => (entered.button === 'preview' ? previewPlan(view, name, last?.digest, changes(entered))
    : setParameters(view, policy, last?.digest, changes(entered), entered.button === 'trial'))
  return [title, h('p', { class: 'description' }, version.description), card('Values', all.length === 0 ? h('p', {}, 'This policy has no parameters.') : [
    h('p', { class: 'small' }, policy.active || policy.shadow ? 'Saving creates a new version of the policy, and keeps its level.' : 'Saving activates the policy. Its plans need approval.'),
    form(`parameters ${last?.digest}`, save, fields(main),
      others.length > 0 && h('details', { class: 'parameters' }, h('summary', {}, count(others.length, 'more parameter')), fields(others)),
      submitButton(view, policy.mode === 'shadow' ? 'policy-shadow' : 'policy-promote', 'Save the parameters', { class: 'best' }),
      policy.mode !== 'shadow' && h('button', { value: 'trial', ...needsRight(view, 'policy-shadow') }, 'Try in shadow mode'), h('button', { value: 'preview' }, 'Preview the plan'))]), preview]
}
