/**
 * Pages describe their elements as data, and `patch` makes the document like that. Text only ever becomes text nodes and attributes,
 * so a VM may be called what it likes.
 */

/**
 * @typedef {string | number | boolean | null | undefined | ((event: Event) => void) | import('./chart.js').Chart} Value
 * @typedef {{tag: string, svg: boolean, attributes: Record<string, Value>, children: (Part | string)[]}} Part
 * @typedef {Part | string | number | null | undefined | false} Child
 */

/** Control characters, and those that turn the direction of writing: with them one name could pass for another. */
// eslint-disable-next-line no-control-regex -- that is what is looked for
const HIDDEN = /[\u0000-\u0009\u000b-\u001f\u007f-\u009f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/g

/** @param {string} text */
export const tidy = (text) => text.replace(HIDDEN, '?')

/** @param {boolean} svg */
function maker(svg) {
  /** @type {(tag: string, attributes?: Record<string, Value>, ...children: (Child | Child[])[]) => Part} */
  return (tag, attributes = {}, ...all) => {
    /** @type {Part['children']} */
    const children = []
    for (const one of all) {
      for (const child of Array.isArray(one) ? one : [one]) {
        if (child || child === 0) children.push(typeof child === 'object' ? child : String(child))
      }
    }
    return { tag, svg, attributes, children }
  }
}

/** An HTML element. Attributes that are functions listen to events; those that begin with "--" are variables of its style, and with "." properties. */
export const h = maker(false)
/** The same for SVG. */
export const s = maker(true)

/** @param {Element} element @param {string} name @param {Value} before @param {Value} value */
function setAttribute(element, name, before, value) {
  if (typeof before === 'function') element.removeEventListener(name, before)
  if (typeof value === 'function') element.addEventListener(name, value)
  else if (name.startsWith('.')) Reflect.set(element, name.slice(1), value)
  else if (name.startsWith('--')) /** @type {HTMLElement} */ (element).style.setProperty(name, String(value ?? ''))
  else if (value === null || value === undefined || value === false) element.removeAttribute(name)
  else element.setAttribute(name, value === true ? '' : String(value))
  if (name === 'checked') /** @type {HTMLInputElement} */ (element).checked = Boolean(value) // after a click, the attribute has no effect
}

/** @param {Element} element @param {Pick<Part, 'attributes' | 'children'>} before @param {Part} part */
function update(element, before, part) {
  for (const name in before.attributes) if (!(name in part.attributes)) setAttribute(element, name, before.attributes[name], null)
  for (const name in part.attributes) {
    if (part.attributes[name] !== before.attributes[name]) setAttribute(element, name, before.attributes[name], part.attributes[name])
  }
  let node = element.firstChild
  part.children.forEach((child, i) => {
    const old = before.children[i]
    const there = node
    node = there?.nextSibling ?? null
    if (there === null || old === undefined) element.append(create(child))
    else if (child === old) return
    else if (typeof child === 'string' && typeof old === 'string') there.nodeValue = tidy(child)
    else if (isSame(old, child)) update(/** @type {Element} */ (there), /** @type {Part} */ (old), /** @type {Part} */ (child))
    else there.replaceWith(create(child))
  })
  for (let extra = before.children.length - part.children.length; extra > 0; extra--) element.lastChild?.remove()
}

/** An element is reused only for the same `id` and `data-key`. @param {Part | string} a @param {Part | string} b */
function isSame(a, b) {
  return typeof a === 'object' && typeof b === 'object' && a.tag === b.tag && a.attributes.id === b.attributes.id && a.attributes['data-key'] === b.attributes['data-key']
}

const NOTHING = { attributes: {}, children: [] }

/** @param {Part | string} part @returns {Node} */
function create(part) {
  if (typeof part === 'string') return document.createTextNode(tidy(part))
  const element = part.svg ? document.createElementNS('http://www.w3.org/2000/svg', part.tag) : document.createElement(part.tag)
  update(element, NOTHING, part)
  return element
}

/** @type {WeakMap<Element, Part>} */
const shown = new WeakMap()

/**
 * Give the element of this id these children, touching only what differs from the last time: focus, scrolling, what was typed and
 * what was unfolded stay.
 * @param {string} id @param {...(Child | Child[])} children
 */
export function patch(id, ...children) {
  const element = /** @type {Element} */ (document.getElementById(id))
  const part = h(element.localName, {}, ...children)
  const before = shown.get(element)
  if (before === undefined) element.replaceChildren()
  update(element, before ?? NOTHING, part)
  shown.set(element, part)
}
