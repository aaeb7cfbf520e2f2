/** The copies of disks that hosts keep for faster moves. */
import { callSeldom } from './api.js'
import { h } from './dom.js'
import { memory, time } from './format.js'
import { lifetimeForWork } from './lifetime.js'
import { card, hostLink, longTable, orderButton, vmLink } from './parts.js'

/** @typedef {import('./types.js').View} View */
/** @typedef {{host: string, vm: string | null, uuid: string, disk: string, path: string, size_mib: number, since: string, since_ms: number, incomplete?: boolean}} KeptCopy */

const PREPARE_MIB_S = 25 // the default of skein copies --prepare

/** @returns {Promise<KeptCopy[]>} */
export const readCopies = () => callSeldom('/v1/leftovers').then(({ kept_copies: copies = [] }) => copies, () => [])

/** @param {KeptCopy[]} copies */
const mark = (copies) => copies.some((copy) => copy.incomplete) ? ' (incomplete)' : ''

/** @param {View} view @param {KeptCopy} copy */
function deleteButton(view, { host, disk, path, uuid, since_ms: since }) {
  return orderButton(view, 'Delete', `/v1/leftovers/release?host=${encodeURIComponent(host)}`, { type: 'leftover-release', host, path, uuid, since_ms: since, runs_on: host },
    `Delete the kept copy of ${disk} on ${host}? The next move to that host then sends the whole disk.`)
}

/** @param {View} view @param {KeptCopy[]} copies */
export function copiesCard(view, copies) {
  return h('div', { id: 'copies' }, copies.length > 0 && card('Kept copies',
    h('p', { class: 'small' }, 'A move to a host with a copy sends only what has changed. A copy is no backup, and Skein deletes it when its space is needed.'),
    longTable(['Disk', 'VM', 'Host', 'Size', 'Since', 'Action'], copies.map((copy) => [
      copy.disk, copy.vm ? vmLink(copy.vm, copy.uuid) : copy.uuid, hostLink(copy.host), memory(copy.size_mib) + mark([copy]), time(copy.since), deleteButton(view, copy)]), 'disk')))
}

/** @param {View} view @param {import('./types.js').Vm} vm @param {string} to @param {string} label */
function prepareButton(view, { name, uuid, local_disk_mib: mib = 0 }, to, label) {
  const command = { type: 'migrate', vm: name, uuid, to, parameters: { mode: 'prepare', bandwidth_mib_s: PREPARE_MIB_S } }
  return orderButton(view, label, '/v1/migrations', command, undefined, lifetimeForWork(0, 1000 * mib / PREPARE_MIB_S, []))
}

/**
 * What a destination has of the VM's disks, and the button that prepares more.
 * @param {View} view @param {import('./types.js').Vm} vm @param {KeptCopy[]} copies of this VM @param {{host: string, possible: boolean}} to
 */
export function copyCell(view, vm, copies, to) {
  const there = copies.filter((copy) => copy.host === to.host)
  const text = there.length > 0 ? `${memory(there.reduce((sum, copy) => sum + copy.size_mib, 0))}${mark(there)}, ${time(there[0]?.since)} ` : 'none '
  return [text, to.possible && vm.state === 'running' && prepareButton(view, vm, to.host, there.length > 0 ? 'Update' : 'Prepare')]
}
