/** The tags of one host or VM, and the form that sets them. */
import { call, callSeldom, forget } from './api.js'
import { h } from './dom.js'
import { byName } from './format.js'
import { card, say, send } from './parts.js'

/** @typedef {{kind: string, id: string, key: string, value: string, person: string}} SignedTag */
/** @typedef {{all: Record<string, string>, signed: Set<string>}} Tags */

/** @param {Record<string, string>} [tags] */
const sorted = (tags = {}) => Object.entries(tags).sort(([a], [b]) => byName(a, b))

/** @param {Record<string, string>} [tags] */
export const tagText = (tags) => sorted(tags).map(([key, value]) => `${key}=${value}`).join(', ')

/** Older agents have none. @returns {Promise<SignedTag[]>} */
export const signedTags = () => call('/v1/tags').then(({ tags }) => tags, () => [])

/** Only signed tags can be removed here. @param {string} id a host's name or a VM's UUID @param {Record<string, string>} [listed] @returns {Promise<Tags>} */
export async function tagsOf(id, listed) {
  const signed = (await signedTags()).filter((tag) => tag.id === id)
  return { all: { ...listed, ...Object.fromEntries(signed.map((tag) => [tag.key, tag.value])) }, signed: new Set(signed.map((tag) => tag.key)) }
}

/** @returns {Promise<{name: string, tags?: Record<string, string>}[]>} */
export const taggedHosts = () => callSeldom('/v1/hosts?fields=name,tags').then(({ hosts }) => hosts)

/** @param {string} name */
export const hostTags = async (name) => tagsOf(name, (await taggedHosts()).find((host) => host.name === name)?.tags)

/** @param {import('./types.js').View} view @param {'host' | 'vm'} kind @param {string} id @param {Tags} tags */
export function tagCard(view, kind, id, { all, signed }) {
  const refresh = () => {
    forget()
    view.refresh()
  }
  /** @param {string} key @param {string | null} value */
  const set = (key, value) => send({ ...view, refresh }, '/v1/config', { type: 'config-set', values: { [`tag.${kind}.${id}/${key}`]: value } })
  /** @param {Event} event */
  const submit = (event) => {
    event.preventDefault()
    const form = /** @type {HTMLFormElement} */ (event.target)
    const [, key, value] = /^\s*([^=\s]+)\s*=\s*(.*\S)\s*$/.exec(String(new FormData(form).get('tag'))) ?? []
    if (!key || !value) return say('Write the tag as key=value, for example tier=gold.', true)
    form.reset()
    set(key, value)
  }
  return card('Tags',
    h('ul', { class: 'tags' }, sorted(all).map(([key, value]) => h('li', {}, h('code', {}, `${key}=${value}`), ' ',
      signed.has(key) ? h('button', { type: 'button', id: `untag-${key}`, 'aria-label': `Remove the tag ${key}`, click: () => set(key, null) }, 'Remove')
        : h('span', { class: 'small' }, kind === 'host' ? '(from agent.conf)' : '(from the VM’s metadata)')))),
    h('form', { submit }, h('label', {}, 'Tag ', h('input', { name: 'tag', placeholder: 'key=value', required: true, autocomplete: 'off' })), h('button', { class: 'tag' }, 'Set tag')))
}
