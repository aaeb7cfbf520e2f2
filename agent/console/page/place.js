/** A form that shows on which host a new VM would be placed. It reserves no capacity. */
import { call } from './api.js'
import { h } from './dom.js'
import { sentence } from './format.js'
import { field, form } from './forms.js'
import { card, hostLink, longTable } from './parts.js'
import { readTags } from './tags.js'

/**
 * @typedef {object} Placement
 * @property {string | null} host
 * @property {string[]} hosts
 * @property {string} [message]
 * @property {string[]} warnings
 * @property {{host: string, cpu_percent: number, memory_percent: number, drawback?: string}[]} ranking
 * @property {{host: string, code: string, message: string, relax?: string}[]} rejected
 */

/** The last result stays while the page is redrawn. @type {Placement | undefined} */
let result

/** @param {import('./forms.js').Entered} entered */
async function requestOf({ text, number }) {
  return { vcpus: number('vcpus'), memory_mib: number('memory_mib'), count: number('count'), like: text('like') || undefined, tags: text('tags') ? await readTags(text('tags')) : {}, reserve_seconds: 0 }
}

/** @param {Placement} placement */
function show({ host, hosts, message, warnings, ranking, rejected }) {
  return [
    host === null ? h('p', { class: 'warning' }, sentence(message)) : h('p', {}, hosts.length > 1 ? `Hosts for the ${hosts.length} VMs: ` : 'Best host: ', h('b', {}, hosts.join(', '))),
    h('ul', { class: 'warning' }, warnings.map((text) => h('li', {}, sentence(text)))),
    ranking.length > 0 && longTable(['Host', 'Rank', 'CPU with the VM', 'Memory with the VM', 'Drawback'],
      ranking.map((row, i) => [hostLink(row.host), i + 1, `${row.cpu_percent} %`, `${row.memory_percent} %`, row.drawback ?? '']), 'host'),
    rejected.length > 0 && longTable(['Rejected host', 'Code', 'Reason'], rejected.map((row) => [hostLink(row.host), h('code', {}, row.code), row.message]), 'host')]
}

/** @param {import('./types.js').View} view */
export function placePage(view) {
  /** @param {import('./forms.js').Entered} entered */
  async function find(entered) {
    result = undefined
    try {
      result = await call('/v1/placements', await requestOf(entered))
    } finally {
      view.redraw()
    }
    return ''
  }
  return [h('h1', {}, 'Place a VM'),
    card('New VM', h('p', { class: 'small' }, 'Enter a size, or the name of a VM to use as a template. This form reserves no capacity and creates no VM.'),
      form('place', find,
        field('vCPUs', 'vcpus', { type: 'number', min: 1, max: 65536 }),
        field('Memory in MiB', 'memory_mib', { type: 'number', min: 1, max: 2 ** 30 }),
        field('Like VM', 'like', { size: 12 }),
        field('Tags', 'tags', { placeholder: 'role=db, ha=shop' }),
        field('Number of VMs', 'count', { type: 'number', min: 1, max: 256, value: 1 }),
        h('button', { type: 'submit' }, 'Find a host'))),
    result && card('Result', ...show(result))]
}
