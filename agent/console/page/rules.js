/** Placement rules, and the tags by which they select. */
import { call, callSeldom } from './api.js'
import { h } from './dom.js'
import { byName, sentence, time } from './format.js'
import { modeSwitch } from './forms.js'
import { badge, card, hostLink, listed, longTable, orderButton, pageButton, signed, vmLink } from './parts.js'
import { needsRight } from './rights.js'
import { taggedHosts, tagText } from './tags.js'

/**
 * @typedef {import('./dom.js').Child} Child @typedef {import('./types.js').View} View
 * @typedef {{type: string, enforcement?: string, scope?: string, vms?: string[], hosts?: string[], select?: Record<string, string>, select_hosts?: Record<string, string>, without_tags?: string[], hosts_without_tags?: string[], apart_from?: Record<string, string>, each?: string, maximum?: number, minimum?: number, weight?: number}} Terms
 * @typedef {{name: string, rule: Terms, vms: (string | null)[], person: string, since: string, mode: string, state?: string, message?: string | null, until?: string | null}} Rule
 */

/** @param {Rule} one @param {View} view */
function ruleSwitch({ name, rule, mode, until }, view) {
  return [modeSwitch(`Enforcement of ${name}`, ['must', 'should', 'off'], mode, (to) =>
    signed(view, '/v1/rules', to === 'off' ? { type: 'rule-set', rule, suspend: to } : { type: 'rule-set', rule: { ...rule, enforcement: to } }),
  () => needsRight(view, 'rule-set')), until && ` until ${time(until)}`]
}

/** @param {Rule} one @param {View} view */
function ruleRow(one, view) {
  const { name, rule, vms, person, since, state = 'unknown', message } = one
  const bounds = [rule.minimum !== undefined && `minimum ${rule.minimum}`, rule.maximum !== undefined && `maximum ${rule.maximum}`,
    rule.each && `for each ${rule.each}`, rule.apart_from && `apart from VMs tagged ${tagText(rule.apart_from)}`,
    rule.without_tags && `VMs without the tags ${rule.without_tags.join(' ')}`,
    rule.hosts_without_tags && `hosts without the tags ${rule.hosts_without_tags.join(' ')}`]
  return [h('a', { href: `#/rule/${encodeURIComponent(name)}` }, name), [badge(state), ' ', sentence(message)], [rule.type, ...bounds].filter(Boolean).join(', '),
    rule.select ? `tagged ${tagText(rule.select)}` : listed((rule.vms ?? []).map((uuid, i) => vmLink(vms[i] ?? uuid, uuid))),
    rule.select_hosts ? `tagged ${tagText(rule.select_hosts)}` : listed((rule.hosts ?? []).map(hostLink)),
    `${person}, ${time(since)}`, ruleSwitch(one, view), orderButton(view, 'Remove', '/v1/rules', { type: 'rule-remove', rule: name }, `Remove the placement rule ${name}?`)]
}

/** One row for each key and value. @param {{name: string, uuid?: string, tags?: Record<string, string>}[]} all hosts and VMs */
function tagRows(all) {
  /** @type {Map<string, {hosts: Child[], vms: Child[]}>} */
  const byTag = new Map()
  for (const { name, uuid, tags = {} } of [...all].sort((a, b) => byName(a.name, b.name))) {
    for (const [key, value] of Object.entries(tags)) {
      const row = byTag.get(`${key}=${value}`) ?? { hosts: [], vms: [] }
      byTag.set(`${key}=${value}`, row)
      if (uuid) row.vms.push(vmLink(name, uuid))
      else row.hosts.push(hostLink(name))
    }
  }
  return [...byTag].sort(([a], [b]) => byName(a, b)).map(([tag, { hosts, vms }]) => [h('code', {}, tag), listed(hosts), listed(vms)])
}

/** @param {View} view */
export async function rulesPage(view) {
  const [{ rules }, hosts, { vms }] = await Promise.all([call('/v1/rules'), taggedHosts(), callSeldom('/v1/vms?fields=name,uuid,tags&having=tags')])
  const tags = tagRows([...hosts, ...vms])
  return [
    h('h1', {}, 'Rules and tags'),
    card('Placement rules', rules.length === 0 ? h('p', {}, 'There are no placement rules.')
      : longTable(['Name', 'State', 'Type', 'VMs', 'Hosts', 'Signed by', 'Enforcement', 'Action'], rules.map((/** @type {Rule} */ one) => ruleRow(one, view)), 'rule'),
    h('p', {}, pageButton('Add a rule …', 'rule'))),
    card('Tags', tags.length === 0 ? h('p', {}, 'No host or VM has a tag.') : longTable(['Tag', 'Hosts', 'VMs'], tags, 'tag'),
      h('p', { class: 'small' }, 'To set a tag, open the host or VM, or select VMs in the VM table.')),
  ]
}
