/** The BMC and the wake test of each host. */
import { callBehind } from './api.js'
import { h } from './dom.js'
import { byName, duration, moment, sentence } from './format.js'
import { stateOf } from './measures.js'
import { badge, card, hostLink, longTable, unready } from './parts.js'

/** @typedef {{host: string, verified: boolean, checked_by?: string, error?: string}} Bmc @typedef {import('./types.js').Host} Host */

const HOSTS = '/v1/hosts?fields=name,state,alive,voter,power.last_wake_proof,power.wake_seconds,power.stays_awake'
const TEST_FAILURES = ['SKEIN_WAKE_FAILED', 'SKEIN_STANDBY_FAILED']
const REFRESH = 15_000

/** @param {Bmc | undefined} bmc */
function describeBmc(bmc) {
  if (bmc?.error) return [badge('fails'), ` ${sentence(bmc.error)}`]
  if (!bmc?.checked_by) return ['none is monitored']
  return [badge('ok'), ` checked by ${bmc.checked_by}`, !bmc.verified && '; its identity is not verified']
}

/** @param {Host} host @param {import('./types.js').Finding[]} health */
function describeWakeTest({ name, power }, health) {
  const failure = health.find((one) => one.about === name && TEST_FAILURES.includes(one.code))
  if (failure) return [badge('failed'), ` ${sentence(failure.message)}`]
  if (!power?.last_wake_proof) return ['not tested']
  return [badge('ok'), ` woke on ${moment(power.last_wake_proof)}`, power.wake_seconds !== undefined && `, in ${duration(power.wake_seconds * 1000)}`]
}

/** @param {import('./types.js').View} view @param {string} [only] the name of one host */
export function powerCard(view, only) {
  const title = 'BMC and wake test'
  const responses = ['/v1/bmcs', HOSTS].map((path) => callBehind(path, undefined, view.redraw, REFRESH))
  for (const response of responses) if (response === undefined || response instanceof Error) return card(title, unready(response))
  const [{ bmcs }, { hosts }] = /** @type {[{bmcs: Bmc[]}, {hosts: Host[]}]} */ (responses)
  const bmcOf = new Map(bmcs.map((bmc) => [bmc.host, bmc]))
  const rows = hosts.filter((host) => only === undefined || host.name === only).sort((a, b) => byName(a.name, b.name)).map((host) =>
    [hostLink(host.name), badge(stateOf(host)), describeBmc(bmcOf.get(host.name)), describeWakeTest(host, view.fleet.status.health), sentence(host.power?.stays_awake)])
  return card(title, h('div', { id: 'power' }, longTable(['Host', 'State', 'BMC', 'Wake test', 'Stays awake because'], rows, 'host')))
}
