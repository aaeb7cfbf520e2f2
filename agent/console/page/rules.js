/** Placement rules, the tags by which they select, and the cluster's users. */
import { call, callSeldom } from './api.js'
import { h } from './dom.js'
import { byName, time } from './format.js'
import { card, hostLink, longTable, send, vmLink } from './parts.js'
import { taggedHosts, tagText } from './tags.js'

/**
 * @typedef {import('./dom.js').Child} Child @typedef {import('./types.js').View} View
 * @typedef {{type: string, enforcement?: string, vms?: string[], hosts?: string[], select?: Record<string, string>, select_hosts?: Record<string, string>, without_tags?: string[], hosts_without_tags?: string[], apart_from?: Record<string, string>, each?: string, maximum?: number, minimum?: number}} Terms
 * @typedef {{name: string, rule: Terms, vms: (string | null)[], person: string, since: string}} Rule
 */

const NAMED = 30 // hosts or VMs in one cell

/** @param {Child[]} links */
const listed = (links) => [...links.slice(0, NAMED).flatMap((link, i) => [i > 0 && ', ', link]), links.length > NAMED && ` and ${links.length - NAMED} more`]

/** @param {Rule} one @param {View} view */
function ruleRow({ name, rule, vms, person, since }, view) {
  const bounds = [rule.minimum !== undefined && `minimum ${rule.minimum}`, rule.maximum !== undefined && `maximum ${rule.maximum}`,
    rule.each && `for each ${rule.each}`, rule.apart_from && `apart from VMs tagged ${tagText(rule.apart_from)}`,
    rule.without_tags && `VMs without the tags ${rule.without_tags.join(' ')}`,
    rule.hosts_without_tags && `hosts without the tags ${rule.hosts_without_tags.join(' ')}`]
  return [name, [rule.type, rule.enforcement ?? 'must', ...bounds].filter(Boolean).join(', '),
    rule.select ? `tagged ${tagText(rule.select)}` : listed((rule.vms ?? []).map((uuid, i) => vmLink(vms[i] ?? uuid, uuid))),
    rule.select_hosts ? `tagged ${tagText(rule.select_hosts)}` : listed((rule.hosts ?? []).map(hostLink)),
    `${person}, ${time(since)}`,
    h('button', { type: 'button', id: `rule-remove-${name}`, 'aria-label': `Remove the rule ${name}`,
      click: () => confirm(`Remove the placement rule ${name}?`) && send(view, '/v1/rules', { type: 'rule-remove', rule: name }) }, 'Remove')]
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
  const [{ rules }, hosts, { vms }, { users }] = await Promise.all([call('/v1/rules'), taggedHosts(), callSeldom('/v1/vms?fields=name,uuid,tags&having=tags'),
    callSeldom('/v1/users', 30_000).catch(() => ({}))]) // older agents do not list users
  const tags = tagRows([...hosts, ...vms])
  return [
    h('h1', {}, 'Rules, tags and users'),
    card('Placement rules', rules.length === 0 ? h('p', {}, 'There are no placement rules.')
      : longTable(['Name', 'Type', 'VMs', 'Hosts', 'Added by', 'Action'], rules.map((/** @type {Rule} */ one) => ruleRow(one, view)), 'rule'),
    h('p', { class: 'small' }, 'To add a rule: ', h('code', {}, 'skein rule add --type anti-affinity --vms db1,db2 db-apart'))),
    card('Tags', tags.length === 0 ? h('p', {}, 'No host or VM has a tag.') : longTable(['Tag', 'Hosts', 'VMs'], tags, 'tag'),
      h('p', { class: 'small' }, 'To set a tag, open the host or VM, or run ', h('code', {}, 'skein tag db1 tier=gold'))),
    users && card('Users', longTable(['Name', 'Roles'], users.map((/** @type {{name: string, roles: string[]}} */ user) => [user.name, user.roles.join(', ')]), 'user')),
  ]
}
