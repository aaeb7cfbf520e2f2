/** The hosts to which a VM can migrate, or on which it can start, as the leader ranks them. */
import { isShutOff, moveCommand, startCommand } from './actions.js'
import { copyCell } from './copies.js'
import { h } from './dom.js'
import { count, percent, sentence, share } from './format.js'
import { choice, DURATIONS } from './forms.js'
import { measures } from './measures.js'
import { actionButton, card, hostLink, longTable, signed, unready } from './parts.js'
import { needsRight } from './rights.js'

/** @typedef {import('./types.js').View} View @typedef {import('./types.js').Vm} Vm */
/** @typedef {{host: string, rank: number | null, possible: boolean, action: 'migrate' | 'start', message: string | null, remedy: string | null, cpu_percent?: number, memory_percent?: number}} Destination */
/** @typedef {{code: string, message: string, remedy: string | null, plan?: string}} Reason */
/** The response of GET /v1/vms/UUID/why. @typedef {{reasons: Reason[], destinations: Destination[], parameters: object | null, warnings: string[]}} Why */

/** The choice applies to one VM. An empty value is the default of skein vm start. */
let runTime = { uuid: '', seconds: '' }

/** @param {Vm} vm */
const secondsOf = (vm) => (runTime.uuid === vm.uuid ? runTime.seconds : '')

/** @param {Vm} vm */
const runTimeChoice = (vm) => h('p', {}, choice('Keep it running', 'run_for', [['', 'until a policy’s next stop'], ...DURATIONS.map(([seconds, label]) => /** @type {[string, string]} */ ([seconds, `for at least ${label}`]))],
  secondsOf(vm), (seconds) => { runTime = { uuid: vm.uuid, seconds } }))

/** @param {View} view @param {Vm} vm @param {Why} why @param {Destination} to */
function moveButton(view, vm, { parameters }, to) {
  let label = to.action === 'start' ? `Start on ${to.host}` : `Migrate to ${to.host}`
  if (to.rank === null && to.message) label += ' anyway'
  const request = async () => (to.action === 'start'
    ? signed(view, '/v1/migrations', startCommand(vm, to.host, Number(secondsOf(vm)) || undefined))
    : signed(view, '/v1/migrations', ...await moveCommand(vm, to.host, parameters)))
  return actionButton(label, `migrate ${label}`, request, undefined, needsRight(view, 'migrate'))
}

/** @param {View} view @param {Vm} vm @param {Why} why @param {Destination} to @param {import('./types.js').Host | undefined} host */
function row(view, vm, why, to, host) {
  /** @param {string | undefined} before @param {number | undefined} after */
  const load = (before, after) => [before, after !== undefined && ` → ${after} %`]
  const allocated = percent(share(host?.memory?.allocated_mib, host?.memory?.capacity_mib))
  const against = `${to.message ?? ''}${to.remedy ? `; possible if: ${to.remedy}` : ''}`
  return [hostLink(to.host), to.rank, load(host && measures.cpu.text(host), to.cpu_percent), load(allocated, to.memory_percent), host && measures.heat.text(host), sentence(against),
    to.possible && moveButton(view, vm, why, to)]
}

/** @param {View} view @param {Vm} vm @param {Why | Error | undefined} why @param {import('./copies.js').KeptCopy[]} copies of this VM */
export function destinationsCard(view, vm, why, copies) {
  const title = isShutOff(vm) ? 'Start this VM' : 'Destinations'
  if (why === undefined || why instanceof Error) return card(title, unready(why))
  const hosts = new Map(view.fleet.hosts.map((host) => [host.name, host]))
  const fit = why.destinations.filter((to) => to.possible).length
  const titles = ['Host', 'Rank', 'CPU', 'Memory allocated', 'Temperature', 'Reason against', 'Action', ...(vm.local_disk_mib ? ['Kept copy'] : [])]
  /** @param {Destination} to */
  const cells = (to) => [...row(view, vm, why, to, hosts.get(to.host)), ...(vm.local_disk_mib ? [copyCell(view, vm, copies, to)] : [])]
  return card(title,
    h('p', {}, `${fit === 0 ? 'None' : fit} of ${count(why.destinations.length, 'host')} can run this VM now.`,
      fit > 0 && ' Each button creates a plan, which you review before anything happens.',
      fit > 0 && why.parameters && ' A migration copies the VM’s local disks, and its plan lists the files that are copied and deleted.'),
    h('p', { class: 'warning' }, why.warnings.map(sentence).join(' ')),
    h('div', {}, why.destinations.some((to) => to.possible && to.action === 'start') && runTimeChoice(vm)),
    longTable(titles, why.destinations.map(cells), 'host'))
}
