/** The BMC and the wake test of each host. */
import { callBehind } from './api.js'
import { h } from './dom.js'
import { byName, duration, moment, sentence } from './format.js'
import { stateOf } from './measures.js'
import { actionButton, badge, card, hostLink, longTable, orderButton, signed, unready } from './parts.js'
import { needsRight } from './rights.js'

/** @typedef {{host: string, verified: boolean, checked_by?: string, error?: string}} Bmc @typedef {import('./types.js').Host} Host */

/**
 * @typedef {import('./types.js').View} View
 * @typedef {{host: string, awake: {message: string, remedy: string | null} | null, wake_test?: {step: string, reason?: string}}} HostPower
 */

const HOSTS = '/v1/hosts?fields=name,state,alive,voter,power.last_wake_proof,power.wake_seconds'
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

/** The plans of a drain and of its return are approved on the drain's page. @param {View} view @param {string} host @param {{step: string, reason?: string}} next */
function testButton(view, host, { step, reason }) {
  if (step === 'drill') return orderButton(view, `Power ${host} off and on`, '/v1/drills', { type: 'drill', host })
  const sign = async () => {
    const said = await signed(view, '/v1/maintenance', { type: step, hosts: [host], reason })
    location.hash = `#/drain/${encodeURIComponent(host)}`
    return said
  }
  return actionButton(step === 'drain' ? `Drain ${host} for its test` : `Restore ${host}`, `${step} ${host}`, sign, undefined, needsRight(view, step))
}

/** @param {View} view @param {HostPower | undefined} power */
function describeAwake(view, power) {
  if (!power?.awake) return []
  const { message, remedy } = power.awake
  if (power.wake_test) return [sentence(message), h('div', {}, testButton(view, power.host, power.wake_test))]
  return [sentence(message), remedy && h('div', { class: 'small' }, `To change that, ${remedy}`)]
}

/** @param {View} view @param {string} [only] the name of one host */
export function powerCard(view, only) {
  const title = 'BMC and wake test'
  const responses = ['/v1/bmcs', HOSTS, '/v1/power'].map((path) => callBehind(path, undefined, view.redraw, REFRESH))
  for (const response of responses) if (response === undefined || response instanceof Error) return card(title, unready(response))
  const [{ bmcs }, { hosts }, power] = /** @type {[{bmcs: Bmc[]}, {hosts: Host[]}, {hosts: HostPower[]}]} */ (responses)
  const bmcOf = new Map(bmcs.map((bmc) => [bmc.host, bmc]))
  const powerOf = new Map(power.hosts.map((one) => [one.host, one]))
  const rows = hosts.filter((host) => only === undefined || host.name === only).sort((a, b) => byName(a.name, b.name)).map((host) =>
    [hostLink(host.name), badge(stateOf(host)), describeBmc(bmcOf.get(host.name)), describeWakeTest(host, view.fleet.status.health), describeAwake(view, powerOf.get(host.name))])
  return card(title, h('div', { id: 'power' }, longTable(['Host', 'State', 'BMC', 'Wake test', 'Stays awake because'], rows, 'host')))
}
