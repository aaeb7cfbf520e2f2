/** What is read off a host or a VM, wherever it is shown. */
import { percent, quantity, sentence, share } from './format.js'

/** @typedef {import('./types.js').Host} Host @typedef {import('./types.js').Vm} Vm */
/** @typedef {{label: string, text: (host: Host) => string, level: (host: Host) => number | null}} Measure */

const COOL = 30 // °C: where the scale of heat begins ...
const HOT = 95 // ... and ends, for a host that does not say its limit
const WATTS = 500 // the same for power

/** @param {string} label @param {Measure['level']} level @returns {Measure} */
const inPercent = (label, level) => ({ label, level, text: (host) => percent(level(host)) })

/** What a host can be coloured by: its figure, and where that stands between calm (0) and its limit (1). */
export const measures = {
  cpu: inPercent('CPU', (host) => share(host.cpu?.used_cores, host.cpu?.cores)),
  memory: inPercent('Memory', (host) => share(host.memory?.used_mib, host.memory?.total_mib)),
  /** @type {Measure} */
  heat: {
    label: 'Temperature',
    text: (host) => quantity(host.temperature?.cpu_celsius, '°C'),
    level: (host) => {
      const { cpu_celsius: now, cpu_max_celsius: limit = HOT } = host.temperature ?? {}
      return now === undefined ? null : share(now - COOL, limit - COOL)
    },
  },
  /** @type {Measure} */
  watts: {
    label: 'Power',
    text: (host) => quantity(host.power?.watts && Math.round(host.power.watts), 'W'),
    level: (host) => share(host.power?.watts, host.power?.curve_watts?.at(-1) ?? WATTS),
  },
}

export const SHADES = 8 // of style.css

/** @param {number} level */
export const shadeOf = (level) => Math.max(0, Math.min(SHADES - 1, Math.floor(level * SHADES)))

/** @param {Host} host */
export const stateOf = (host) => (host.alive === false && host.state === 'up' ? 'unreachable' : host.state)

/** Are its figures of now? @param {Host} host */
export const speaks = (host) => stateOf(host) !== 'standby' && !isDown(host)

/** Whether the host is offline or unreachable. @param {Host} host */
export const isDown = (host) => ['offline', 'unreachable'].includes(stateOf(host))

/** The temperature that is above its limit, in words; '' if there is none. @param {Host} host */
export function overheats(host) {
  const { cpu_celsius: cpu, inlet_celsius: inlet } = host.temperature ?? {}
  if (!speaks(host)) return ''
  if (host.thermal?.state === 'overheating') return `CPU ${quantity(cpu, '°C')}`
  if (host.thermal?.state !== 'failing') return ''
  return inlet === undefined ? 'zone air' : `inlet ${quantity(inlet, '°C')}`
}

/** A red tile shows the value that made it red, whatever the colouring. @param {Host} host @param {Measure} measure */
export const figureOf = (host, measure) => overheats(host) || measure.text(host)

/** The class that marks a host in trouble, whatever the colouring. @param {Host} host */
export function alarmOf(host) {
  if (isDown(host)) return ' down'
  return overheats(host) ? ' hot' : ''
}

/** @param {Host} host @param {Measure} measure */
export const levelOf = (host, measure) => (speaks(host) ? measure.level(host) : null)

/** What `keeps` looks at. */
export const KEEPERS = 'blockers,manager,devices,local_disk_mib,drain_copies_disks'

/** Why a VM would not move at all; '' when nothing is known to keep it. @param {Vm} vm */
export function keeps(vm) {
  if (vm.blockers?.length) return (vm.blockers[0] ?? '').replace(/^[A-Z_]+: /, '').replaceAll('{vm}', () => vm.name)
  if (vm.manager) return `managed by ${vm.manager}`
  const device = vm.devices?.find((one) => typeof one === 'string' || one.migratable !== true)
  if (device) return `uses a host device (${typeof device === 'string' ? device : device.type})`
  if (vm.refused) return vm.refused
  return vm.local_disk_mib && !vm.drain_copies_disks ? 'has a local disk, and storage.local does not let a drain copy it' : ''
}

/** Whether the VM should run, and does not or may not. @param {Vm} vm */
export const isVmDown = (vm) => vm.availability !== undefined || vm.state === 'crashed'

/** The agent's words for what happens to the VM next; '' if nothing does. @param {Pick<Vm, 'desired'>} vm */
export const nextOf = (vm) => sentence(vm.desired?.next?.message)

/** A held VM still moves for a drain or a request, so it is not flagged. @param {Vm} vm */
export const isHeld = (vm) => vm.hold_until !== undefined && new Date(vm.hold_until) > new Date()

/** Copies of the VMs, with the policies' refusals for those that should leave their host. @param {Vm[]} vms @param {Pick<import('./types.js').Fleet, 'status' | 'hosts'>} fleet */
export function withRefusals(vms, { status, hosts }) {
  const urgent = new Set(hosts.filter((host) => overheats(host) || host.state === 'draining').map((host) => host.name))
  const reasons = new Map((status.policies ?? []).flatMap((policy) => policy.refused ?? []).map((one) => [one.vm, one.message]))
  return vms.map((vm) => (urgent.has(vm.host) && reasons.has(vm.name) ? { ...vm, refused: reasons.get(vm.name) ?? '' } : vm))
}

/** @param {string} state of a plan */
export const hasEnded = (state) => ['SUCCEEDED', 'FAILED', 'PARTIAL', 'REJECTED', 'CANCELLED', 'EXPIRED', 'SUPERSEDED', 'ROLLED_BACK'].includes(state)

/** @param {import('./types.js').Plan} plan */
export const actionsOf = (plan) => plan.body.steps.flatMap((step) => step.actions)
