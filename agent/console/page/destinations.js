/** The hosts to which a VM can migrate, or on which it can start, in the planner's order. */
import { isShutOff, moveCommand } from './actions.js'
import { callBehind } from './api.js'
import { h } from './dom.js'
import { byName, count, percent, sentence, share } from './format.js'
import { measures } from './measures.js'
import { actionButton, card, hostLink, longTable, signed, unready } from './parts.js'
import { needsRight } from './rights.js'

/** @typedef {import('./types.js').View} View @typedef {import('./types.js').Vm} Vm @typedef {import('./place.js').Placement} Placement */
/** @typedef {{host: string, code: string | null, message: string | null, relax: string | null, possible: boolean}} Place */
/** @typedef {{host: string, possible: boolean, against: string, rank?: number, cpu_percent?: number, memory_percent?: number}} Destination */

/**
 * The placement ranks the hosts, and also rejects hosts for reasons that a user may override, such as a policy. `places` has only the
 * hard limits, and is empty for a VM that is shut off.
 * @param {Placement | undefined} placement @param {Place[]} places @returns {Destination[]}
 */
function merge(placement, places) {
  const ranked = (placement?.ranking ?? []).map((row, i) => ({ ...row, rank: i + 1, possible: true, against: row.drawback ?? '' }))
  /** @param {{message: string | null, relax?: string | null}} refusal */
  const reason = ({ message, relax }) => `${message ?? ''}${relax ? `; possible if: ${relax}` : ''}`
  const others = new Map((placement?.rejected ?? []).map((one) => [one.host, { host: one.host, possible: false, against: reason(one) }]))
  for (const place of places) {
    const { host, code, possible } = place
    others.set(host, { host, possible, against: (possible && others.get(host)?.against) || (code === null ? '' : reason(place)) })
  }
  for (const { host } of ranked) others.delete(host)
  return [...ranked, ...[...others.values()].sort((a, b) => Number(b.possible) - Number(a.possible) || byName(a.host, b.host))]
}

/** @param {View} view @param {Vm} vm @param {Destination} to @param {import('./types.js').Host | undefined} host */
function row(view, vm, to, host) {
  /** @param {string | undefined} before @param {number | undefined} after */
  const load = (before, after) => [before, after !== undefined && ` → ${after} %`]
  const allocated = percent(share(host?.memory?.allocated_mib, host?.memory?.capacity_mib))
  let label = isShutOff(vm) ? `Start on ${to.host}` : `Migrate to ${to.host}`
  if (to.rank === undefined && to.against) label += ' anyway'
  const button = to.possible && actionButton(label, `migrate ${label}`, async () => signed(view, '/v1/migrations', ...await moveCommand(vm, to.host)),
    undefined, needsRight(view, 'migrate'))
  return [hostLink(to.host), to.rank, load(host && measures.cpu.text(host), to.cpu_percent), load(allocated, to.memory_percent), host && measures.heat.text(host), sentence(to.against), button]
}

/** @param {View} view @param {Vm} vm */
export function destinationsCard(view, vm) {
  const title = isShutOff(vm) ? 'Start this VM' : 'Destinations'
  const placement = callBehind('/v1/placements', { vm: vm.uuid, reserve_seconds: 0 }, view.redraw)
  const checked = isShutOff(vm) ? {} : callBehind(`/v1/vms/${encodeURIComponent(vm.uuid)}/places`, undefined, view.redraw)
  if (placement === undefined || checked === undefined) return card(title, unready(undefined))
  const unranked = placement instanceof Error
  const all = merge(unranked ? undefined : placement, checked.places ?? []).filter((to) => isShutOff(vm) || to.host !== vm.host)
  const hosts = new Map(view.fleet.hosts.map((host) => [host.name, host]))
  const fit = all.filter((to) => to.possible).length
  return card(title,
    h('p', {}, `${fit === 0 ? 'None' : fit} of ${count(all.length, 'host')} can run this VM now.`, fit > 0 && ' Each button creates a plan, which you review before anything happens.'),
    h('p', { class: 'warning' }, unranked ? `The hosts are not ranked: ${placement.message}` : placement.warnings.map(sentence).join(' ')),
    longTable(['Host', 'Rank', 'CPU', 'Memory allocated', 'Temperature', 'Reason against', 'Action'], all.map((to) => row(view, vm, to, hosts.get(to.host))), 'host'))
}
