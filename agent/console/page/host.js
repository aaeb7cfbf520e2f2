/** One host: how it is, and what runs there. */
import { vmsOf } from './api.js'
import { h } from './dom.js'
import { count, memory, quantity, quoted } from './format.js'
import { hostCharts } from './history.js'
import { keeps, measures, speaks, stateOf, withRefusals } from './measures.js'
import { badge, card, figures, heatBadge, longTable, orderButton, vmLink } from './parts.js'
import { hostTags, tagCard, tagText } from './tags.js'
import { timelineCard } from './timeline.js'

/** @param {import('./types.js').Vm[]} vms */
function vmTable(vms) {
  return longTable(['VM', 'State', 'Cores in use', 'Memory', 'Owner', 'Tags', 'Migration blocker'], vms.map((vm) => [
    vmLink(vm.name, vm.uuid), badge(vm.availability ?? vm.state), quantity(vm.cpu_used_cores, `of ${vm.vcpus ?? '?'}`), memory(vm.memory_mib), vm.owner, tagText(vm.tags), keeps(vm)]), 'VM')
}

/** @param {import('./types.js').View} view */
export async function hostPage(view) {
  const { fleet, argument } = view
  const host = fleet.hosts.find((one) => one.name === argument)
  if (!host) return [h('h1', {}, argument), h('p', {}, 'The cluster has no host with this name.')]
  const [listed, tags, charts, timeline] = await Promise.all([vmsOf(host.name).catch((error) => (fleet.lacks ? [] : Promise.reject(error))),
    hostTags(host.name), hostCharts(host.name), timelineCard('History', `host=${encodeURIComponent(host.name)}`)])
  const vms = withRefusals(listed, fleet).sort((a, b) => (b.cpu_used_cores ?? 0) - (a.cpu_used_cores ?? 0))
  const about = [host.failure_domain, host.cpu?.model, host.cpu?.cores && count(host.cpu.cores, 'core'), host.memory?.total_mib && memory(host.memory.total_mib),
    host.planner ? 'leader' : host.voter && 'voter']
  const ordered = ['cordoned', 'draining', 'maintenance'].includes(host.state)
  return [
    h('h1', {}, host.name, ' ', badge(stateOf(host)), ' ', heatBadge(host)),
    h('p', { class: 'small' }, about.filter(Boolean).join(' · '), !speaks(host) && '. These are the last values that the host reported.'),
    figures([...Object.values(measures).map(({ label, text }) => /** @type {[string, string]} */ ([label, text(host)])),
      ['Inlet air', quantity(host.temperature?.inlet_celsius, '°C')]]),
    card(fleet.lacks ? 'VMs' : count(vms.length, 'VM'), h('p', { class: 'small' }, fleet.lacks), vms.length > 0 && vmTable(vms)),
    tagCard(view, 'host', host.name, tags),
    card('Maintenance',
      ordered ? h('p', {}, 'An operator has taken this host out of service. See ', h('a', { href: '#/work' }, 'Operations'), '.')
        : [h('p', {}, 'A drain proposes a plan that empties the host. Nothing moves until that plan is approved.'),
            orderButton(view, 'Drain host', '/v1/maintenance', { type: 'drain', hosts: [host.name] })],
      h('p', { class: 'small' }, 'For more options, use ', h('code', {}, `skein drain ${quoted(host.name)}`), '. To check the host, run ', h('code', {}, `skein doctor ${quoted(host.name)}`), '.')),
    charts,
    timeline,
  ]
}
