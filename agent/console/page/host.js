/** One host: how it is, and what runs there. */
import { callBehind, callSeldom, vmsOf } from './api.js'
import { chartsOf } from './charts.js'
import { copiesCard, readCopies } from './copies.js'
import { h } from './dom.js'
import { count, memory, quantity } from './format.js'
import { downCard, haOfHost, isLost, lossCards, protectionOf } from './ha.js'
import { isDown, keeps, measures, nextOf, speaks, stateOf, withRefusals } from './measures.js'
import { badge, card, figures, heatBadge, longTable, orderButton, pageButton, reasonList, table, vmLink } from './parts.js'
import { powerCard } from './power.js'
import { hostTags, tagCard, tagText } from './tags.js'
import { timelineCard } from './timeline.js'

/** @param {import('./types.js').Vm[]} vms @param {import('./ha.js').Ha | undefined} ha */
function vmTable(vms, ha) {
  return longTable(['VM', 'State', 'Upcoming', 'HA', 'Cores in use', 'Memory', 'Owner', 'Tags', 'Migration blocker'], vms.map((vm) => [
    vmLink(vm.name, vm.uuid), badge(vm.availability ?? vm.state), nextOf(vm), protectionOf(ha?.vms.find((one) => one.uuid === vm.uuid) ?? vm),
    quantity(vm.cpu_used_cores, `of ${vm.vcpus ?? '?'}`), memory(vm.memory_mib), vm.owner, tagText(vm.tags), keeps(vm)]), 'VM')
}

/** @typedef {{name: string, shared?: boolean, total_mib?: number, free_mib?: number, fault?: string}} Pool */

/** Mounts and devices outside the pools have neither a size nor a fault. @param {string} name */
async function poolCard(name) {
  /** @type {{hosts: {name: string, storage?: Pool[]}[]}} */
  const { hosts } = await callSeldom('/v1/hosts?fields=name,storage').catch(() => ({ hosts: [] }))
  const pools = hosts.find((host) => host.name === name)?.storage?.filter((pool) => pool.total_mib || pool.fault) ?? []
  return pools.length > 0 && card('Storage pools', table(['Pool', 'Kind', 'Size', 'Free'], pools.map((pool) => [
    pool.name, pool.shared ? 'shared' : 'local', memory(pool.total_mib),
    pool.fault ? h('span', { class: 'warning' }, `The pool takes no disks: ${pool.fault}`) : memory(pool.free_mib)])))
}

/** Only the commands that make sense in the host's state. @param {import('./types.js').Host} host @param {import('./types.js').View} view */
function commands(host, view) {
  const { name, state } = host
  /** @param {string} label @param {string} type */
  const button = (label, type) => orderButton(view, label, '/v1/maintenance', { type, hosts: [name] })
  /** @param {string} label @param {string} type */
  const power = (label, type) => orderButton(view, label, '/v1/power', { type, host: name })
  if (state === 'standby') return [power('Wake host', 'wake')]
  if (state === 'draining' || state === 'maintenance') return [pageButton('Show the drain, or restore the host', 'drain', name)]
  if (isDown(host)) return [host.power?.can_wake !== undefined && power('Try to power the host on', 'wake'),
    orderButton(view, 'The host is off on purpose: begin maintenance', '/v1/maintenance', { type: 'maintenance', hosts: [name], force: true })]
  const standby = host.power?.can_wake ? power('Put into standby', 'standby') : orderButton(view, 'Test standby and wake', '/v1/drills', { type: 'drill', host: name })
  return [pageButton('Drain host …', 'drain', name), state === 'cordoned' ? button('Uncordon', 'uncordon') : button('Cordon', 'cordon'), host.vms === 0 && standby]
}

/** @param {import('./types.js').View} view */
export async function hostPage(view) {
  const { fleet, argument } = view
  const reported = fleet.hosts.find((one) => one.name === argument)
  if (!reported) return [h('h1', {}, argument), h('p', {}, 'The cluster has no host with this name.')]
  const [listed, ha, tags, charts, pools, timeline, copies] = await Promise.all([vmsOf(argument).catch((error) => (fleet.lacks ? [] : Promise.reject(error))),
    haOfHost(argument), hostTags(argument), chartsOf(view, { kind: 'host', name: argument }), poolCard(argument), timelineCard('History', `host=${encodeURIComponent(argument)}`),
    readCopies()])
  const host = ha?.hosts.some(isLost) ? { ...reported, alive: false } : reported // the leader can know of the loss before this agent
  const vms = withRefusals(listed, fleet).sort((a, b) => (b.cpu_used_cores ?? 0) - (a.cpu_used_cores ?? 0))
  const about = [host.failure_domain, host.cpu?.model, host.cpu?.cores && count(host.cpu.cores, 'core'), host.memory?.total_mib && memory(host.memory.total_mib),
    host.planner ? 'leader' : host.voter && 'voter']
  return [
    h('h1', {}, host.name, ' ', badge(stateOf(host)), ' ', heatBadge(host)),
    h('p', { class: 'small' }, about.filter(Boolean).join(' · '), !speaks(host) && '. These are the last values that the host reported.'),
    h('div', {}, host.thermal?.state && h('p', { class: 'warning' }, `The host is ${host.thermal.state}: ${host.thermal.reason}.`)),
    h('div', {}, ha && lossCards(ha, view)),
    h('div', {}, ha && downCard(ha, view)),
    h('p', { id: 'commands' }, commands(host, view)),
    figures([...Object.values(measures).map(({ label, text }) => /** @type {[string, string]} */ ([label, text(host)])),
      ['Inlet air', quantity(host.temperature?.inlet_celsius, '°C')]]),
    card('Why the host is in this state', reasonList(callBehind(`/v1/why?about=host/${encodeURIComponent(host.name)}`, undefined, view.redraw))),
    powerCard(view, host.name),
    charts,
    h('div', {}, pools),
    copiesCard(view, copies.filter((copy) => copy.host === host.name)),
    card(fleet.lacks ? 'VMs' : count(vms.length, 'VM'), h('p', { class: 'small' }, fleet.lacks), vms.length > 0 && vmTable(vms, ha)),
    tagCard(view, 'host', host.name, tags),
    timeline,
  ]
}
