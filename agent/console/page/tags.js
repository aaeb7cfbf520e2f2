/** The tags of one host or VM, and the form that sets them. */
import { call, callSeldom } from './api.js'
import { h } from './dom.js'
import { byName } from './format.js'
import { field, form, submitButton } from './forms.js'
import { card, orderButton, signed } from './parts.js'

/** @typedef {{kind: string, id: string, key: string, value: string, person: string}} SignedTag */
/** @typedef {{all: Record<string, string>, signed: Set<string>}} Tags */

/** @param {Record<string, string>} [tags] */
const sorted = (tags = {}) => Object.entries(tags).sort(([a], [b]) => byName(a, b))

/** @param {Record<string, string>} [tags] */
export const tagText = (tags) => sorted(tags).map(([key, value]) => `${key}=${value}`).join(', ')

/** Without a leader, the signed tags are unknown. @param {string} id @returns {Promise<SignedTag[]>} */
const signedTags = (id) => call(`/v1/tags?ids=${encodeURIComponent(id)}`).then(({ tags }) => tags, () => [])

/** Only signed tags can be removed here. @param {string} id a host's name or a VM's UUID @param {Record<string, string>} [listed] @returns {Promise<Tags>} */
export async function tagsOf(id, listed) {
  const own = await signedTags(id)
  return { all: { ...listed, ...Object.fromEntries(own.map((tag) => [tag.key, tag.value])) }, signed: new Set(own.map((tag) => tag.key)) }
}

/** @returns {Promise<{name: string, tags?: Record<string, string>}[]>} */
export const taggedHosts = () => callSeldom('/v1/hosts?fields=name,tags').then(({ hosts }) => hosts)

/** @param {string} name */
export const hostTags = async (name) => tagsOf(name, (await taggedHosts()).find((host) => host.name === name)?.tags)

/** @param {string} text tags as the user has typed them */
export const selectionPath = (text) => `/v1/selection?tags=${encodeURIComponent(text)}`

/** The agent reads what the user has typed. @param {string} text @returns {Promise<Record<string, string>>} */
export async function readTags(text) {
  const { tags, problem } = await call(selectionPath(text))
  if (!tags) throw new Error(problem)
  return tags
}

/** @param {'host' | 'vm'} kind @param {string[]} ids @param {Record<string, string | null>} tags null removes a tag */
export const tagCommand = (kind, ids, tags) =>
  ({ type: 'config-set', values: Object.fromEntries(ids.flatMap((id) => Object.entries(tags).map(([key, value]) => [`tag.${kind}.${id}/${key}`, value]))) })

/** @param {import('./types.js').View} view @param {'host' | 'vm'} kind @param {string} id @param {Tags} tags */
export function tagCard(view, kind, id, tags) {
  return card('Tags',
    h('ul', { class: 'tags' }, sorted(tags.all).map(([key, value]) => h('li', {}, h('code', {}, `${key}=${value}`), ' ',
      tags.signed.has(key) ? orderButton(view, `Remove ${key}`, '/v1/config', tagCommand(kind, [id], { [key]: null }))
        : h('span', { class: 'small' }, kind === 'host' ? '(from agent.conf)' : '(from the VM’s metadata)')))),
    form('tag', async ({ text, reset }) => signed(view, '/v1/config', tagCommand(kind, [id], await readTags(text('tag')))).then((done) => (reset(), done)),
      field('Tag', 'tag', { placeholder: 'key=value', required: true }), submitButton(view, 'config-set', 'Set tag', { class: 'tag' })))
}
