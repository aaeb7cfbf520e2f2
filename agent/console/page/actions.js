/** The commands for VMs, which the VM page and the VM table share. */
import { call } from './api.js'
import { sentence } from './format.js'
import { submit } from './parts.js'
import { lifetimeForWork } from './lifetime.js'

/** @typedef {import('./types.js').View} View @typedef {Pick<import('./types.js').Vm, 'name' | 'uuid' | 'state' | 'local_disk_mib'>} Vm */

const RESERVE_SECONDS = 60 // the signed request arrives within this time, and the leader then renews the reservation

/** @param {Vm} vm */
export const isShutOff = (vm) => vm.state === 'stopped'

/** @param {Vm} vm @param {string} to @param {number} [seconds] for which no policy stops it */
export const startCommand = (vm, to, seconds) => ({ type: 'migrate', vm: vm.name, uuid: vm.uuid, to, start: true, run_for_seconds: seconds })

/** @param {Pick<Vm, 'uuid'>} vm */
export const whyPath = (vm) => `/v1/vms/${encodeURIComponent(vm.uuid)}/why`

/** @param {{ms?: number, mib?: number}[]} moves of a preview */
const lifetimeForMoves = (moves) => lifetimeForWork(0, moves.reduce((sum, move) => sum + (move.ms ?? 0), 0), moves)

/**
 * Returns the command that migrates a VM, and the lifetime of its signature. It names the VMs that a must rule takes along.
 * @param {Vm} vm @param {string} to @param {object | null} given the parameters from the VM's whyPath() @returns {Promise<[Record<string, unknown>, number]>}
 */
export async function moveCommand(vm, to, given) {
  const parameters = given ?? undefined
  const command = { type: 'migrate', vm: vm.name, uuid: vm.uuid, to, parameters }
  /** @type {{moves?: {uuid: string, ms?: number, mib?: number}[]}} */
  const { moves = [] } = await call('/v1/previews', { kind: 'moves', moves: [{ vm: vm.uuid, to }], parameters }).catch(() => ({})) // if the preview fails, the real request reports the refusal
  const others = moves.map((move) => move.uuid).filter((uuid) => uuid !== vm.uuid)
  return [others.length > 0 ? { ...command, with: others } : command, lifetimeForMoves(moves)]
}

/** The reservation makes the planner choose other hosts for the next VMs. @param {Vm} vm @param {boolean} copies its local disks */
async function reserveBestHost(vm, copies) {
  const placed = await call('/v1/placements', { vm: vm.uuid, reserve_seconds: RESERVE_SECONDS, copy_storage: copies })
  if (placed.plan) throw new Error(`Plan ${placed.plan} has already chosen a host for this VM.`)
  if (placed.host === null) throw new Error(sentence(placed.message))
  return placed
}

/** After a failure, the reservation expires. @param {{reservation?: string, renewed?: boolean}} placed */
const releaseHost = ({ reservation, renewed }) => reservation && !renewed && call('/v1/reservations/release', { reservation }).catch(() => {})

/** @param {View} view @param {Vm} vm */
export async function moveToBestHost(view, vm) {
  const { parameters = null } = vm.local_disk_mib && !isShutOff(vm) ? await call(whyPath(vm)) : {}
  const placed = await reserveBestHost(vm, parameters !== null)
  try {
    if (isShutOff(vm)) await submit(view, '/v1/migrations', startCommand(vm, placed.host))
    else await submit(view, '/v1/migrations', ...await moveCommand(vm, placed.host, parameters))
  } catch (error) {
    await releaseHost(placed)
    throw error
  }
}

/** @param {Vm[]} vms @returns {Promise<{uuid: string, to: string}[]>} */
async function chooseHosts(vms) {
  const moves = []
  const placements = []
  try {
    for (const vm of vms) {
      const placed = await reserveBestHost(vm, Boolean(vm.local_disk_mib) && !isShutOff(vm)).catch((error) => Promise.reject(new Error(`${vm.name}: ${error.message}`)))
      placements.push(placed)
      moves.push({ uuid: vm.uuid, to: placed.host })
    }
    return moves
  } finally {
    for (const placed of placements) await releaseHost(placed) // the plan must not compete with them
  }
}

/**
 * Returns one command that migrates all these VMs to the best hosts, and the lifetime of its signature. Fails if the leader would leave
 * a VM out of that plan, for example because of a hold, which only a request for that VM overrides.
 * @param {Vm[]} vms that run @returns {Promise<[Record<string, unknown>, number]>}
 */
export async function bulkMoveCommand(vms) {
  const moves = await chooseHosts(vms)
  /** @type {{moves?: {uuid: string, ms?: number, mib?: number}[]}} */
  const { moves: planned = [] } = await call('/v1/previews', { kind: 'spread', copy_storage: true, moves: moves.map(({ uuid, to }) => ({ vm: uuid, to })) })
  const omitted = vms.find(({ uuid }) => !planned.some((move) => move.uuid === uuid))
  if (omitted) throw new Error(`Nothing was signed, because ${omitted.name} cannot migrate with the others, for example because it is held. Release it, or migrate it separately.`)
  return [{ type: 'spread', moves, copy_storage: true }, lifetimeForMoves(planned)]
}

/** Returns one command that starts all these VMs on the best hosts. @param {Vm[]} vms that are shut off */
export const bulkStartCommand = async (vms) => ({ type: 'spread', start: true, moves: await chooseHosts(vms) })

/** A command names its first VM or alarm itself, and lists the others. @param {string} type @param {object[]} subjects */
export const commandForAll = (type, [first, ...others]) => ({ type, ...first, with: others.length > 0 ? others : undefined })

/** @param {Pick<Vm, 'name' | 'uuid'>[]} vms @param {number | undefined} seconds */
export const holdCommand = (vms, seconds) => ({ ...commandForAll('hold', vms.map(({ name, uuid }) => ({ vm: name, uuid }))), seconds })
