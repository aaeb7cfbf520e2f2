/** The inlet air of each cooling zone. */
import { byName, count, quantity } from './format.js'
import { speaks } from './measures.js'
import { card, longTable } from './parts.js'

/** @typedef {import('./types.js').Host} Host */

const STATES = ['ok', 'suspect', 'strained', 'overheating', 'failing']

/** @param {string} name @param {Host[]} hosts */
function summarise(name, hosts) {
  const inlets = hosts.filter(speaks).flatMap((host) => host.temperature?.inlet_celsius ?? [])
  const severity = Math.max(...hosts.map((host) => STATES.indexOf(host.thermal?.state ?? 'ok')))
  return { name, hosts: hosts.length, severity, inlet: inlets.length > 0 ? Math.max(...inlets) : undefined }
}

/** @param {Host[]} hosts */
function zonesOf(hosts) {
  /** @type {Map<string, Host[]>} */
  const zones = new Map()
  for (const host of hosts) {
    const name = host.tags?.cooling_zone ?? host.failure_domain ?? 'No zone'
    if (!zones.get(name)?.push(host)) zones.set(name, [host])
  }
  return [...zones].map(([name, inside]) => summarise(name, inside)).sort((a, b) => b.severity - a.severity || byName(a.name, b.name))
}

/** @param {import('./types.js').Fleet} fleet */
export function coolingCard(fleet) {
  const rows = zonesOf(fleet.hosts).map((zone) => [zone.name, count(zone.hosts, 'host'), quantity(zone.inlet, '°C'), STATES[zone.severity]])
  return card('Inlet air by zone', longTable(['Zone', 'Size', 'Warmest inlet', 'Worst thermal state'], rows, 'zone'))
}
