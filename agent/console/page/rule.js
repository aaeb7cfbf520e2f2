/** The form that adds or changes a placement rule. */
import { call, vmNames } from './api.js'
import { h } from './dom.js'
import { sentence, time } from './format.js'
import { choice, DURATIONS, field, form, listOf, submitButton } from './forms.js'
import { card, signed } from './parts.js'
import { readTags, tagText } from './tags.js'

/** @typedef {import('./types.js').View} View @typedef {import('./rules.js').Terms} Terms @typedef {import('./rules.js').Rule} Rule @typedef {import('./forms.js').Entered} Entered */

/** The types of planner/core/model/rule_types.h, and their further fields. @type {Record<string, {label: string, needs: string[]}>} */
const TYPES = {
  'anti-affinity': { label: 'keep the VMs apart', needs: ['scope'] },
  affinity: { label: 'keep the VMs together', needs: ['scope'] },
  'run-on': { label: 'run only on these hosts', needs: ['hosts', 'select_hosts'] },
  'not-on': { label: 'never run on these hosts', needs: ['hosts', 'select_hosts'] },
  spread: { label: 'use at least N places', needs: ['minimum', 'scope'] },
  'at-most': { label: 'use at most N places', needs: ['maximum', 'scope'] },
  'depends-on': { label: 'keep the first VM with another', needs: [] },
  exclusive: { label: 'share no host with other VMs', needs: [] },
  separate: { label: 'keep two groups apart', needs: ['apart_from', 'scope'] },
  keep: { label: 'never migrate the VMs', needs: [] },
}

/** The type that the user has chosen for the rule `name`, and the VMs that the VM table has passed. */
let draft = { name: '', type: '', vms: '' }

/** A name that the form cannot read back is replaced by the UUID. @param {{name: string | null | undefined, uuid: string}[]} vms */
const vmText = (vms) => vms.map(({ name, uuid }) => (name && /^[\w.-]+$/.test(name) ? name : uuid)).join(', ')

/** Opens the form with these VMs. @param {{name: string, uuid: string}[]} vms */
export function draftRule(vms) {
  draft = { name: '', type: '', vms: vmText(vms) }
  location.hash = '#/rule'
  return ''
}

/** @param {string} text names or UUIDs @param {string[]} known UUIDs that the rule already has */
async function uuidsOf(text, known) {
  const vms = await vmNames()
  return listOf(text).map((word) => {
    const found = vms.filter((vm) => vm.name === word || vm.uuid === word.toLowerCase())
    if (found.length > 1) throw new Error(`Several VMs have the name "${word}". Enter one of their UUIDs: ${found.map((vm) => `${vm.uuid} (on ${vm.host})`).join(', ')}.`)
    if (!found[0] && !known.includes(word)) throw new Error(`There is no VM "${word}".`)
    return found[0]?.uuid ?? word
  })
}

/** Members that the form does not show keep their values, unless they belong to another type. @param {Entered} entered @param {Terms | undefined} old */
async function termsOf({ text, number }, old) {
  /** @param {string} name */
  const tags = (name) => (text(name) ? readTags(text(name)) : undefined)
  const selects = text('select') || text('each') || old?.without_tags
  const kept = text('type') === old?.type ? old : { weight: old?.weight, without_tags: old?.without_tags }
  if (text('vms') ? text('select') : !selects) throw new Error('Enter either the names of the VMs or their tags.')
  return { ...kept, ...(text('vms') && { without_tags: undefined }), name: text('name'), type: text('type'), enforcement: text('enforcement'), scope: text('scope') || undefined, each: text('each') || undefined,
    vms: text('vms') ? await uuidsOf(text('vms'), old?.vms ?? []) : undefined, select: await tags('select'), apart_from: await tags('apart_from'),
    hosts: text('hosts') ? listOf(text('hosts')) : undefined, select_hosts: await tags('select_hosts'), minimum: number('minimum'), maximum: number('maximum') }
}

/** @param {string} type @param {Partial<Terms>} old */
function furtherFields(type, old) {
  const fields = {
    hosts: field('Hosts', 'hosts', { placeholder: 'hv1, hv2', value: old.hosts?.join(', ') }),
    select_hosts: field('or hosts with these tags', 'select_hosts', { placeholder: 'gpu=yes', value: tagText(old.select_hosts) }),
    minimum: field('N', 'minimum', { type: 'number', min: 1, required: true, value: old.minimum ?? 2 }),
    maximum: field('N', 'maximum', { type: 'number', min: 1, required: true, value: old.maximum ?? 2 }),
    apart_from: field('Tags of the second group', 'apart_from', { placeholder: 'env=test', required: true, value: tagText(old.apart_from) }),
    scope: choice('A place is', 'scope', [['host', 'a host'], ['failure_domain', 'a failure domain']], old.scope ?? (type === 'spread' ? 'failure_domain' : 'host')),
  }
  return Object.entries(fields).filter(([name]) => TYPES[type]?.needs.includes(name)).map(([, part]) => part)
}

/** A change of the rule does not end its suspension. @param {Rule | undefined} old */
function lastingSuspension(old) {
  if (!old?.mode || old.mode === (old.rule.enforcement ?? 'must')) return {}
  return { suspend: old.mode, seconds: old.until ? Math.max(Math.round((Date.parse(old.until) - Date.now()) / 1000), 1) : undefined }
}

/** @param {Rule} old @param {View} view */
function suspension({ rule, until, message }, view) {
  return card('Suspend the rule', h('p', { class: 'warning' }, sentence(message)), h('p', {}, until && `The rule is suspended until ${time(until)}.`),
    form('suspend', ({ text, number }) => signed(view, '/v1/rules', { type: 'rule-set', rule, suspend: text('suspend'), seconds: number('seconds') }),
      choice('Treat it as', 'suspend', [['off', 'off'], ['should', 'should']]), choice('For', 'seconds', DURATIONS), submitButton(view, 'rule-set', 'Suspend', { class: 'suspend' })))
}

/** @param {View} view */
export async function rulePage(view) {
  const name = view.argument
  /** @type {Rule | undefined} */
  const old = name === '' ? undefined : (await call('/v1/rules')).rules.find((/** @type {Rule} */ one) => one.name === name)
  if (name !== '' && !old) return [h('h1', {}, name), h('p', {}, 'The cluster has no rule with this name.')]
  if (draft.name !== name) draft = { name, type: '', vms: '' }
  const type = draft.type || (old?.rule.type ?? 'anti-affinity')
  /** @param {string} value */
  const choose = (value) => {
    draft.type = value
    view.redraw()
  }
  /** @param {Entered} entered */
  const save = async (entered) => {
    const done = await signed(view, '/v1/rules', { type: old ? 'rule-set' : 'rule-add', rule: await termsOf(entered, old?.rule), ...lastingSuspension(old) })
    draft = { name: '', type: '', vms: '' }
    location.hash = '#/rules'
    return done
  }
  return [h('h1', {}, old ? `Rule ${name}` : 'Add a rule'),
    card('Placement rule', h('div', { class: 'stacked' }, form('rule', save,
      field('Name', 'name', { required: true, value: name, readonly: Boolean(old) }),
      choice('Type', 'type', Object.entries(TYPES).map(([key, { label }]) => [key, `${key}: ${label}`]), type, choose),
      choice('Enforcement', 'enforcement', [['must', 'must: no plan violates it'], ['should', 'should: a preference']], old?.rule.enforcement),
      field('VMs', 'vms', { placeholder: 'db1, db2', value: old ? vmText((old.rule.vms ?? []).map((uuid, i) => ({ name: old.vms[i], uuid }))) : draft.vms }),
      field('or VMs with these tags', 'select', { placeholder: 'role=db', value: tagText(old?.rule.select) }),
      field('Separately for each (optional)', 'each', { placeholder: 'owner, or tag:service', value: old?.rule.each }),
      h('div', {}, furtherFields(type, old?.rule ?? {})), submitButton(view, 'rule-set', old ? 'Save the rule' : 'Add the rule', { class: 'best' })))),
    old?.mode && suspension(old, view)]
}
