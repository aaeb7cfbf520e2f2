/** The table of all VMs. Only one page of rows is drawn, so the number of VMs hardly affects its speed. */
import { bulkMoveCommand, bulkStartCommand, commandForAll, holdCommand, isShutOff, moveToBestHost } from './actions.js'
import { callBehind } from './api.js'
import { h } from './dom.js'
import { byName, count, memory, quantity } from './format.js'
import { choice, DURATIONS, field, form, submitButton } from './forms.js'
import { protectionOf } from './ha.js'
import { readHolds } from './holds.js'
import { isHeld, KEEPERS, keeps, nextOf } from './measures.js'
import { ACCEPTED, badge, hostLink, pageButton, signed, unready, vmLink } from './parts.js'
import { draftRule } from './rule.js'
import { readTags, selectionPath, tagCommand, tagText } from './tags.js'

/** @typedef {import('./types.js').View} View @typedef {import('./types.js').Vm} Vm @typedef {import('./dom.js').Child} Child */
/** @typedef {{title: string, value: (vm: Vm) => string | number, cell?: (vm: Vm) => Child}} Column */

const PAGE = 50
const SIGNED_MAX = 100 // the maximum number of VMs in one signed command
const FIELDS = `name,uuid,host,state,availability,desired.next,protected,owner,tags,vcpus,cpu_used_cores,memory_mib,hold_until,${KEEPERS}`

/** @type {Column[]} */
const COLUMNS = [
  { title: 'VM', value: (vm) => vm.name },
  { title: 'Host', value: (vm) => vm.host, cell: (vm) => hostLink(vm.host) },
  { title: 'State', value: (vm) => vm.availability ?? vm.state, cell: (vm) => badge(vm.availability ?? vm.state) },
  { title: 'Upcoming', value: nextOf },
  { title: 'HA', value: protectionOf },
  { title: 'Cores in use', value: (vm) => vm.cpu_used_cores ?? -1, cell: (vm) => !isShutOff(vm) && quantity(vm.cpu_used_cores, `of ${vm.vcpus ?? '?'}`) },
  { title: 'Memory', value: (vm) => vm.memory_mib ?? -1, cell: (vm) => memory(vm.memory_mib) },
  { title: 'Owner', value: (vm) => vm.owner ?? '' },
  { title: 'Tags', value: (vm) => tagText(vm.tags) },
  { title: 'Kept in place', value: (vm) => keeps(vm) || (isHeld(vm) ? 'held' : '') },
]

/** The user's choices stay while other pages are open. */
const chosen = { search: '', column: 0, descending: false, page: 0, action: 'move', uuids: /** @type {Set<string>} */ (new Set()) }

/** @typedef {{vm: Vm, values: (string | number)[], words: string}} Row */
/** The rows of the last response, in the last order. @type {{vms?: Vm[], ha?: unknown, order?: string, rows: Row[]}} */
let prepared = { rows: [] }

/** @param {Vm[]} vms @param {import('./ha.js').Ha | undefined} ha */
function sortedRows(vms, ha) {
  if (prepared.vms !== vms || prepared.ha !== ha) {
    const atRisk = new Set(ha?.vms?.filter((vm) => vm.restartable === false).map((vm) => vm.uuid))
    const rows = vms.map((vm) => {
      const values = COLUMNS.map((column) => column.value(atRisk.has(vm.uuid) ? { ...vm, restartable: false } : vm))
      return { vm, values, words: ` ${values.filter((value) => typeof value === 'string').join(' ')} ${vm.uuid}`.toLowerCase() }
    })
    prepared = { vms, ha, rows }
  }
  const { column, descending } = chosen
  /** @param {string | number} a @param {string | number} b */
  const compare = (a, b) => (typeof a === 'number' ? a - Number(b) : Number(a !== b) && byName(a, String(b)))
  const order = `${column} ${descending}`
  if (prepared.order !== order) prepared.rows.sort((a, b) => (descending ? -1 : 1) * compare(a.values[column] ?? '', b.values[column] ?? '') || byName(a.vm.name, b.vm.name))
  prepared.order = order
  return prepared.rows
}

/**
 * Every word must occur. A UUID matches only from its start, and "protected" does not match "unprotected". The agent decides which VMs
 * have the tags that are written as KEY=VALUE.
 * @param {Row[]} all @param {View} view
 */
function matching(all, view) {
  const typed = chosen.search.replace(/\s*=\s*/g, '=').split(/\s+/).filter(Boolean)
  const tags = typed.filter((word) => word.includes('='))
  const words = typed.filter((word) => !word.includes('=')).map((word) => word.toLowerCase())
  /** @type {{vms?: {uuid: string}[]} | undefined} */
  const selected = tags.length > 0 ? callBehind(selectionPath(tags.join(',')), undefined, view.redraw) : undefined
  const tagged = new Set(selected?.vms?.map((vm) => vm.uuid))
  /** A name can contain "=" too. @param {Row} row */
  const isNamed = ({ vm }) => tags.every((word) => vm.name.toLowerCase().includes(word.toLowerCase()))
  const rows = all.filter((row) => tagged.has(row.vm.uuid) || isNamed(row))
  /** @param {Row} row @param {string} word */
  const has = ({ vm, words: all }, word) => {
    const at = all.indexOf(word === 'protected' ? ` ${word}` : word)
    return (at >= 0 && at < all.length - vm.uuid.length) || (word.length >= 8 && vm.uuid.startsWith(word))
  }
  return rows.filter((row) => words.every((word) => has(row, word)))
}

/** One signature covers all the VMs, which stay selected if it is refused. @param {View} view @param {Vm[]} vms @param {() => Promise<string>} sign */
async function applyTo(view, vms, sign) {
  if (vms.length > SIGNED_MAX) throw new Error(`One signature covers at most ${SIGNED_MAX} VMs. Select fewer.`)
  const said = await sign()
  for (const vm of vms) chosen.uuids.delete(vm.uuid)
  view.redraw()
  return said
}

/** @param {View} view @param {Vm[]} vms @param {boolean} start */
async function moveAll(view, vms, start) {
  const wrong = vms.find((vm) => isShutOff(vm) !== start)
  if (wrong) throw new Error(`${wrong.name} is ${start ? 'not ' : ''}shut off. Remove it from the selection.`)
  if (vms.length > 1) return start ? signed(view, '/v1/migrations', await bulkStartCommand(vms)) : signed(view, '/v1/migrations', ...await bulkMoveCommand(vms))
  await moveToBestHost(view, /** @type {Vm} */ (vms[0]))
  location.hash = '#/plans'
  return ACCEPTED
}

/** @param {View} view @param {Vm[]} vms */
async function releaseAll(view, vms) {
  const holds = await readHolds()
  const releases = vms.flatMap((vm) => holds.find((hold) => hold.release?.uuid === vm.uuid)?.release ?? [])
  return releases.length === 0 ? 'None of these VMs has a hold that the console can release.' : signed(view, '/v1/holds', commandForAll('release-all', releases))
}

/** @type {Record<string, {label: string, type: string, fields?: Child, run: (view: View, vms: Vm[], entered: import('./forms.js').Entered) => Promise<string>}>} */
const ACTIONS = {
  move: { type: 'migrate', label: 'Migrate to the best hosts', run: (view, vms) => applyTo(view, vms, () => moveAll(view, vms, false)) },
  start: { type: 'migrate', label: 'Start on the best hosts', run: (view, vms) => applyTo(view, vms, () => moveAll(view, vms, true)) },
  hold: { type: 'hold', label: 'Hold on their hosts', fields: choice('For', 'seconds', DURATIONS),
    run: (view, vms, { number }) => applyTo(view, vms, () => signed(view, '/v1/holds', holdCommand(vms, number('seconds')))) },
  release: { type: 'release-all', label: 'Release their holds', run: (view, vms) => applyTo(view, vms, () => releaseAll(view, vms)) },
  tag: { type: 'config-set', label: 'Set a tag', fields: field('Tag', 'tag', { placeholder: 'key=value', required: true }),
    run: async (view, vms, { text }) => signed(view, '/v1/config', tagCommand('vm', vms.map((vm) => vm.uuid), await readTags(text('tag')))) },
  rule: { type: 'rule-add', label: 'Add a rule for them', run: async (_view, vms) => draftRule(vms) },
}

/** @param {View} view @param {Row[]} all @param {Row[]} found */
function selection(view, all, found) {
  const vms = all.filter((row) => chosen.uuids.has(row.vm.uuid)).map((row) => row.vm)
  const action = ACTIONS[chosen.action]
  const hidden = vms.length - found.filter((row) => chosen.uuids.has(row.vm.uuid)).length
  return vms.length > 0 && action && h('div', { class: 'card selection' }, form('selection', (entered) => action.run(view, vms, entered),
    h('b', {}, `${count(vms.length, 'VM')} selected`, hidden > 0 && `, ${hidden} of them hidden by the search`),
    choice('Action', 'action', Object.entries(ACTIONS).map(([name, { label }]) => [name, label]), chosen.action, (name) => change(view, { action: name })),
    h('span', {}, action.fields), submitButton(view, action.type, 'Apply', { class: 'approve' }),
    h('button', { type: 'button', click: () => change(view, { uuids: new Set() }) }, 'Clear')))
}

/** @param {View} view @param {Partial<typeof chosen>} choices */
function change(view, choices) {
  Object.assign(chosen, choices)
  view.redraw()
}

/** @param {View} view @param {string} label @param {Row[]} rows */
function selector(view, label, rows) {
  const checked = rows.length > 0 && rows.every((row) => chosen.uuids.has(row.vm.uuid))
  const toggle = () => {
    for (const { vm } of rows) chosen.uuids[checked ? 'delete' : 'add'](vm.uuid)
    view.redraw()
  }
  return h('input', { type: 'checkbox', 'aria-label': label, checked, change: toggle })
}

/** @param {View} view @param {Row[]} rows */
function vmTable(view, rows) {
  /** @param {Column} column @param {number} i */
  const header = ({ title }, i) => h('th', { scope: 'col', 'aria-sort': i === chosen.column && (chosen.descending ? 'descending' : 'ascending') },
    h('button', { type: 'button', click: () => change(view, { column: i, descending: i === chosen.column && !chosen.descending, page: 0 }) }, title))
  /** @param {Row} row */
  const cells = (row) => COLUMNS.map(({ title, cell }, i) => (i === 0
    ? h('th', { scope: 'row' }, selector(view, `Select ${row.vm.name}`, [row]), vmLink(row.vm.name, row.vm.uuid))
    : h('td', { 'data-title': title }, cell ? cell(row.vm) : row.values[i])))
  return h('table', { class: 'sortable' }, h('thead', {}, h('tr', {}, COLUMNS.map(header))), h('tbody', {}, rows.map((row) => h('tr', {}, cells(row)))))
}

/** @param {View} view */
export function vmsPage(view) {
  const answer = callBehind(`/v1/vms?fields=${FIELDS}`, undefined, view.redraw)
  if (answer === undefined || answer instanceof Error) return [h('h1', {}, 'VMs'), unready(answer)]
  const all = sortedRows(answer.vms, view.fleet.status.ha?.at_risk ? callBehind('/v1/ha', undefined, view.redraw) : undefined)
  const found = matching(all, view)
  const page = Math.max(0, Math.min(chosen.page, Math.ceil(found.length / PAGE) - 1))
  const rows = found.slice(page * PAGE, (page + 1) * PAGE)
  /** @param {string} label @param {number} to */
  const turn = (label, to) => h('button', { type: 'button', disabled: to < 0 || to * PAGE >= found.length, click: () => change(view, { page: to }) }, label)
  /** @param {Event} event */
  const input = (event) => change(view, { search: /** @type {HTMLInputElement} */ (event.target).value, page: 0 })
  return [h('h1', {}, count(all.length, 'VM')),
    h('p', { class: 'warning' }, answer.partial && 'The leader is not responding, so only the VMs of this agent’s host are listed.'),
    h('div', { class: 'toolbar' },
      h('input', { type: 'search', id: 'search', 'aria-label': 'Search the VMs', placeholder: 'Name, host, state, owner or tag', value: chosen.search, input }),
      h('label', { class: 'check' }, selector(view, `Select all ${found.length}`, found), ` Select all ${found.length}`),
      pageButton('Place a new VM', 'place')),
    h('div', { class: 'card' }, vmTable(view, rows),
      h('p', { class: 'toolbar' }, turn('Previous', page - 1), turn('Next', page + 1),
        h('span', { role: 'status', id: 'found' }, rows.length === 0 ? 'No VM matches.' : `${page * PAGE + 1} to ${page * PAGE + rows.length} of ${count(found.length, 'VM')}`))),
    selection(view, all, found)]
}
