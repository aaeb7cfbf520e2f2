/** Forms and their fields. */
import { h } from './dom.js'
import { attempt } from './parts.js'
import { needsRight } from './rights.js'

/** @typedef {import('./dom.js').Child} Child @typedef {Record<string, import('./dom.js').Value>} Attributes */
/** @typedef {{text: (name: string) => string, number: (name: string) => number | undefined, all: (name: string) => string[], reset: () => void, button: string}} Entered */

/** For holds, freezes and suspended rules, in seconds. @type {[string, string][]} */
export const DURATIONS = [['3600', '1 hour'], ['14400', '4 hours'], ['86400', '1 day'], ['604800', '1 week']]

/** @param {string} label @param {string} name @param {Attributes} [attributes] */
export const field = (label, name, attributes = {}) =>
  h('label', { 'data-key': name }, `${label} `, h('input', { name, autocomplete: 'off', autocapitalize: 'off', ...attributes }))

/** @param {string} label @param {string} name @param {Attributes} [attributes] */
export const checkbox = (label, name, attributes = {}) => h('label', { class: 'check' }, h('input', { type: 'checkbox', name, ...attributes }), ` ${label}`)

/** @param {string} label @param {string} name @param {[string, string][]} options values and their labels @param {string} [chosen] @param {(value: string) => void} [changed] */
export function choice(label, name, options, chosen, changed) {
  const change = changed && ((/** @type {Event} */ event) => changed(/** @type {HTMLSelectElement} */ (event.target).value))
  return h('label', { 'data-key': name }, `${label} `, h('select', { name, change }, options.map(([value, text]) => h('option', { value, selected: value === chosen }, text))))
}

/**
 * The entered values survive a redraw while `key` stays the same.
 * @param {string} key @param {(entered: Entered) => Promise<string>} work resolves to the message for the user @param {...(Child | Child[])} children
 */
export function form(key, work, ...children) {
  /** @param {Event} event */
  const submit = (event) => {
    event.preventDefault()
    const element = /** @type {HTMLFormElement} */ (event.target)
    const data = new FormData(element)
    /** @param {string} name */
    const text = (name) => String(data.get(name) ?? '').trim()
    /** @param {string} name */
    const number = (name) => (text(name) === '' ? undefined : Number(text(name)))
    const button = /** @type {SubmitEvent} */ (event).submitter?.getAttribute('value') ?? ''
    void attempt(event, async () => work({ text, number, all: (name) => data.getAll(name).map(String), reset: () => element.reset(), button }))
  }
  return h('form', { submit, 'data-key': key }, ...children)
}

/** Like form(), but Enter in a field does nothing, because the first submit button is disabled. @type {typeof form} */
export const deliberateForm = (key, work, ...children) => form(key, work, h('button', { disabled: true, hidden: true }), ...children)

/** @param {import('./types.js').View} view @param {string} type of the command that it signs @param {string} label @param {Attributes} [attributes] */
export const submitButton = (view, type, label, attributes = {}) => h('button', { ...attributes, ...needsRight(view, type) }, label)

/**
 * A row of buttons, of which the current one is pressed.
 * @param {string} label @param {string[]} modes @param {string} current @param {(mode: string) => Promise<string>} set @param {(mode: string) => Attributes} rights
 */
export function modeSwitch(label, modes, current, set, rights) {
  return h('span', { class: 'switch', role: 'group', 'aria-label': label }, modes.map((mode) =>
    h('button', { type: 'button', 'data-key': `${label} ${mode}`, 'aria-pressed': String(mode === current), ...(mode !== current && rights(mode)),
      click: (event) => void (mode !== current && attempt(event, () => set(mode))) }, mode)))
}

/** "a, b" as a list. @param {string} text */
export const listOf = (text) => text.split(',').map((item) => item.trim()).filter((item) => item !== '')
