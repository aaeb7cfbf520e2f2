/** The fleet: hosts by rack, with their VMs in them, and the moves of open plans drawn in. */
import { countAcknowledged, mainAlarms } from './alarms.js'
import { vmNames } from './api.js'
import { coolingCard } from './cooling.js'
import { h, s } from './dom.js'
import { byName, count, percent, quantity, share } from './format.js'
import { FIGURED, fleetMap, vmsPerDot } from './map.js'
import { actionsOf, alarmOf, figureOf, isDown, isVmDown, keeps, levelOf, measures, nextOf, overheats, shadeOf, speaks, stateOf } from './measures.js'
import { savingInWords, summaryCard } from './night.js'
import { badge, figures, hostAddress, hostLink, planLink, tileInWords, vmLink, withPlans } from './parts.js'
import { idleDetails } from './status.js'

/** @typedef {import('./types.js').Host} Host @typedef {import('./types.js').Vm} Vm @typedef {import('./types.js').View} View */
/** @typedef {import('./types.js').Fleet} Fleet @typedef {import('./measures.js').Measure} Measure */
/** @typedef {import('./types.js').Tile} Tile */

export const FEW = 24 // up to so many hosts a tile names its VMs ...
const NAMED = 16 // ... so many of them
const MANY = 120 // more hosts are a map
const SQUARES = 25 // fit into the narrowest tile
const FOUND = 20
const LISTED = 5 // hosts of one state

/** Moves of open plans that have not ended. @param {Fleet} fleet */
function openMoves(fleet) {
  return fleet.open.flatMap((plan) => {
    const ended = new Set(plan.results.filter((one) => one.ended_at).map((one) => one.action))
    const begun = new Set(plan.results.map((one) => one.action))
    return actionsOf(plan).filter((one) => one.type === 'migrate' && !ended.has(one.id)).map((one) => ({ ...one, now: begun.has(one.id) }))
  })
}

/** One arrow for each two hosts; what is under way comes first. @param {Fleet} fleet */
export function arrowsOf(fleet) {
  const moves = openMoves(fleet).sort((a, b) => Number(a.now) - Number(b.now))
  return [...new Map(moves.map((one) => [`${one.from} ${one.to}`, one])).values()].sort((a, b) => Number(b.now) - Number(a.now))
}

/** @param {Fleet} fleet @param {{from: string, to: string}[]} moves */
function tilesOf(fleet, moves) {
  /** @type {Map<string, Tile>} */
  const tiles = new Map(fleet.hosts.map((host) => [host.name, { host, vms: [], count: 0, stay: 0, leave: 0, arrive: 0 }]))
  for (const vm of fleet.vms) {
    const tile = tiles.get(vm.host)
    tile?.vms.push(vm)
    if (tile && keeps(vm)) tile.stay++
  }
  for (const tile of tiles.values()) tile.count = Math.max(tile.vms.length, tile.host.vms ?? 0)
  for (const move of moves) {
    const [from, to] = [tiles.get(move.from), tiles.get(move.to)]
    if (from) from.leave++
    if (to) to.arrive++
  }
  return [...tiles.values()].sort((a, b) => byName(a.host.name, b.host.name))
}

/** @param {Tile[]} tiles */
function byRack(tiles) {
  /** @type {Map<string, Tile[]>} */
  const racks = new Map()
  for (const tile of tiles) {
    const name = tile.host.failure_domain ?? ''
    if (!racks.get(name)?.push(tile)) racks.set(name, [tile])
  }
  return [...racks].sort(([a], [b]) => byName(a, b))
}

/** @param {Host} host @param {Measure} measure */
function look(host, measure) {
  const level = levelOf(host, measure)
  const shade = level === null ? '' : ` shade${shadeOf(level)}`
  return `host${shade}${stateOf(host) === 'up' ? '' : ' off'}${alarmOf(host)}`
}

/** The classes of VMs in a tile, the most important first. */
const KINDS = ['failed', 'moves', 'stays', '', 'due', 'rests']

/** @param {Vm} vm @param {Set<string>} moving @returns {[string, string]} its class, and the same in words */
function kindOf(vm, moving) {
  if (isVmDown(vm)) return ['failed', `is ${vm.availability ?? vm.state}`]
  if (moving.has(vm.uuid)) return ['moves', 'has a migration planned']
  if (vm.state === 'stopped') return [vm.desired?.next ? 'due' : 'rests', 'is stopped']
  if (keeps(vm)) return ['stays', 'cannot move']
  return vm.state === 'running' ? ['', ''] : ['rests', `is ${vm.state}`]
}

/** @param {Vm} vm @param {Set<string>} moving */
function vmChip(vm, moving) {
  const [kind, state] = kindOf(vm, moving)
  const words = [state, nextOf(vm)].filter(Boolean).join(', and ')
  return h('li', { class: kind, title: words && `${vm.name} ${words}` }, vmLink(vm.name, vm.uuid), words && h('span', { class: 'hidden' }, ` ${words}`))
}

/** A host by its VMs' names, those of interest first. @param {Tile} tile @param {Measure} measure @param {Set<string>} moving */
function largeTile({ host, vms, count: all, leave, arrive }, measure, moving) {
  /** @param {Vm} vm */
  const rank = (vm) => KINDS.indexOf(kindOf(vm, moving)[0])
  const first = [...vms].sort((a, b) => rank(a) - rank(b) || byName(a.name, b.name)).slice(0, NAMED)
  const others = Object.values(measures).filter((one) => one !== (overheats(host) ? measures.heat : measure) && one.level(host) !== null)
  return h('li', { class: look(host, measure), id: `host-${host.name}` },
    h('p', { class: 'name' }, hostLink(host.name), ' ', h('span', {}, speaks(host) && figureOf(host, measure))),
    h('p', { class: 'rest' }, speaks(host) && others.map((one) => `${one === measures.cpu || one === measures.memory ? `${one.label} ` : ''}${one.text(host)}`).join(' · ')),
    h('p', {}, stateOf(host) !== 'up' && badge(stateOf(host)), ' ', overheats(host) && badge('too hot'), ' ', leave > 0 && badge(`${leave} outgoing`), ' ', arrive > 0 && badge(`${arrive} incoming`)),
    h('ul', { class: 'vms' }, first.map((vm) => vmChip(vm, moving)),
    all > first.length && h('li', { class: 'more' }, count(all - first.length, first.length > 0 ? 'more VM' : 'VM'))))
}

/** @param {Tile[]} tiles */
const vmsPerSquare = (tiles) => Math.ceil(Math.max(1, ...tiles.map((tile) => tile.count)) / SQUARES)

/** A host with a row of squares for its VMs. @param {Tile} tile @param {Measure} measure @param {number} perSquare */
function smallTile(tile, measure, perSquare) {
  const { host, stay, leave, arrive } = tile
  const state = stateOf(host)
  const figure = speaks(host) ? figureOf(host, measure) : state
  const marks = `${overheats(host) ? 'too hot ' : ''}${leave ? `↑${leave} ` : ''}${arrive ? `↓${arrive} ` : ''}${stay ? `⚑${stay} ` : ''}${speaks(host) && state !== 'up' ? state : ''}`
  return h('a', { class: look(host, measure) + (leave || arrive ? ' busy' : ''), id: `host-${host.name}`, href: hostAddress(host.name),
    title: tileInWords(tile), 'data-marks': marks, '--vms': Math.ceil(tile.count / perSquare) }, h('b', {}, host.name), ` ${figure}`)
}

/** @param {Fleet} fleet @param {Tile[]} tiles */
function summary(fleet, tiles) {
  const awake = fleet.hosts.filter(speaks)
  /** @param {(host: Host) => number | undefined} of */
  const sum = (of) => awake.reduce((/** @type {number | null} */ all, host) => (of(host) === undefined ? all : (all ?? 0) + (of(host) ?? 0)), null)
  /** @param {Measure} measure @param {(host: Host) => number | null | undefined} of */
  const top = (measure, of) => {
    const host = awake.reduce((/** @type {Host | null} */ best, one) => ((of(one) ?? -1) > ((best && of(best)) ?? -1) ? one : best), null)
    return host ? [hostLink(host.name), ` ${measure.text(host)}`] : 'unknown'
  }
  /** Hosts in standby count as unused capacity, as in the charts. @param {(host: Host) => number | undefined} of */
  const capacity = (of) => fleet.hosts.filter((host) => stateOf(host) === 'standby').reduce((all, host) => all + (of(host) ?? 0), sum(of) ?? 0)
  const watts = sum((host) => host.power?.watts)
  return figures([
    ['CPU usage', percent(share(sum((host) => host.cpu?.used_cores), capacity((host) => host.cpu?.cores)))],
    ['Memory usage', percent(share(sum((host) => host.memory?.used_mib), capacity((host) => host.memory?.total_mib)))],
    ['Power', watts !== null && watts >= 1000 ? quantity(watts / 1000, 'kW') : quantity(watts && Math.round(watts), 'W')],
    ['Busiest', top(measures.cpu, measures.cpu.level)],
    ['Hottest', top(measures.heat, (host) => host.temperature?.cpu_celsius)],
    ['Cannot move', fleet.lacks ? 'unknown' : count(tiles.reduce((all, tile) => all + tile.stay, 0), 'VM')],
  ])
}

/** The hosts that are not simply up, which a large fleet would hide. @param {Tile[]} tiles */
function notUp(tiles) {
  /** @param {Host} host */
  const trouble = (host) => (overheats(host) ? 'too hot' : stateOf(host))
  const others = tiles.map((tile) => tile.host).filter((host) => trouble(host) !== 'up')
  return h('p', { class: 'states' }, [...new Set(others.map(trouble))].sort().map((state) => {
    const hosts = others.filter((host) => trouble(host) === state)
    return h('span', {}, badge(state), hosts.slice(0, LISTED).flatMap((host) => [' ', hostLink(host.name)]), hosts.length > LISTED && ` and ${hosts.length - LISTED} more`)
  }))
}

/** @param {import('./types.js').Plan} plan */
function openPlan(plan) {
  const actions = actionsOf(plan)
  const done = plan.results.filter((one) => one.ended_at).length
  const waits = plan.state === 'PENDING_APPROVAL'
  const { plan_progress: progress } = plan
  const isHeldUp = !waits && progress !== undefined && progress.state !== 'running'
  const what = actions.slice(0, 3).map((one) => (one.type === 'migrate' ? `${one.vm}: ${one.from} → ${one.to}` : `${one.type} ${one.vm ?? one.host}`))
  return h('li', { id: `plan-${plan.id}` },
    h('div', {}, badge(plan.state), ' ', h('strong', {}, plan.body.reason || plan.body.class),
      h('p', { class: 'small' }, what.join(', '), actions.length > 3 && ` and ${actions.length - 3} more`, !waits && ` · ${done} of ${actions.length} done`),
      isHeldUp && h('p', { class: 'small' }, withPlans(progress.message))),
    h('span', { class: waits ? 'button approve' : 'button' }, planLink(plan.id, waits ? 'Review the plan' : 'Show progress')))
}

let wanted = '' // what was typed into the search

/** @param {View} view */
async function found({ fleet }) {
  const text = wanted.trim().toLowerCase()
  if (text === '') return h('div', { role: 'status' })
  const hosts = fleet.hosts.filter((host) => host.name.toLowerCase().includes(text))
  const vms = (await vmNames().catch(() => fleet.vms)).filter((vm) => vm.name.toLowerCase().includes(text) || vm.uuid === text)
  return h('div', { role: 'status' }, h('p', { class: 'small' }, `Found: ${count(hosts.length, 'host')}, ${count(vms.length, 'VM')}`),
    h('ul', { class: 'vms' }, hosts.slice(0, FOUND).map((host) => h('li', {}, hostLink(host.name))),
      vms.slice(0, FOUND).map((vm) => h('li', {}, vmLink(`${vm.name} on ${vm.host}`, vm.uuid)))))
}

/** What the tiles' signs mean. @param {Tile[]} tiles */
function signs(tiles) {
  if (tiles.length <= FEW) return ['→ migration planned', '✕ down or unknown', '◷ will start']
  const perDot = tiles.length > MANY ? vmsPerDot(tiles) : vmsPerSquare(tiles)
  return ['↑ outgoing, ↓ incoming', `▪ ${perDot === 1 ? 'one VM' : count(perDot, 'VM')}`, ...(tiles.length > MANY ? [`values shown for the top ${FIGURED} hosts`] : [])]
}

/** @param {View} view @param {Measure} measure @param {Tile[]} tiles */
function choices(view, measure, tiles) {
  /** @param {Event} event */
  const input = (event) => {
    wanted = /** @type {HTMLInputElement} */ (event.target).value
    view.redraw()
  }
  return h('div', { class: 'choices' },
    h('nav', { class: 'tabs', 'aria-label': 'Colour by' }, h('span', { class: 'small' }, 'Colour by'),
      Object.entries(measures).map(([name, one]) => h('a', { href: `#/fleet/${name}`, 'aria-current': one === measure && 'true' }, one.label))),
    h('p', { class: 'small legend' }, h('span', {}, 'low ', h('span', { class: 'scale' }), ' at limit'), h('span', {}, '⚑ cannot move'),
      signs(tiles).map((sign) => h('span', {}, sign))),
    h('input', { type: 'search', id: 'find', 'aria-label': 'Find a host or VM', placeholder: 'Find a host or VM', value: wanted, input }))
}

/** Unless people have chosen, heat counts while a host is too hot or a plan is about it. @param {View} view */
function measureOf({ argument, fleet }) {
  const chosen = Object.entries(measures).find(([name]) => name === argument)?.[1]
  const hot = fleet.open.some((plan) => plan.body.class === 'thermal') || fleet.status.health.some((one) => one.code.startsWith('SKEIN_HOT_'))
  return chosen ?? (hot ? measures.heat : measures.cpu)
}

/** The answer to "is all well?", and its class. @param {Fleet} fleet @returns {[string, string]} */
function verdictOf({ status, hosts, plans, isOutdated }) {
  const alarms = mainAlarms(status).length
  const waiting = plans.filter((plan) => plan.state === 'PENDING_APPROVAL').length
  const down = hosts.filter(isDown).length
  if (status.stale || isOutdated) return ['The state of the cluster is unknown', 'warning']
  if (alarms > 0) return [`${count(alarms, 'alarm needs', 'alarms need')} attention`, 'warning']
  if (waiting > 0) return [`${count(waiting, 'plan waits', 'plans wait')} for approval`, '']
  if (status.health.some((one) => one.acknowledged)) return ['No new alarms', '']
  if (down > 0) return [`No alarms, but ${count(down, 'host is', 'hosts are')} not responding`, '']
  return ['All is well', 'well']
}

/** @param {View} view */
function verdict(view) {
  const { status, hosts } = view.fleet
  const [text, tone] = verdictOf(view.fleet)
  const standby = hosts.filter((host) => host.state === 'standby').length
  const acknowledged = countAcknowledged(status)
  const notes = status.health.filter((one) => one.severity === 'info' && !one.acknowledged).length
  const facts = [`${count(hosts.length, 'host')}, ${count(status.vms, 'VM')}`, standby > 0 && `${count(standby, 'host')} in standby`, savingInWords(view),
    acknowledged > 0 && h('a', { href: '#/alarms' }, `${acknowledged} acknowledged`), notes > 0 && h('a', { href: '#/alarms' }, count(notes, 'note'))]
  return h('div', { class: 'verdict' }, h('h1', { class: tone }, text), h('p', {}, facts.filter(Boolean).flatMap((fact, i) => [i > 0 && ' · ', fact])))
}

/** @param {View} view */
export async function fleetPage(view) {
  const { fleet } = view
  const measure = measureOf(view)
  const moves = openMoves(fleet)
  const moving = new Set(moves.map((one) => one.uuid))
  const tiles = tilesOf(fleet, moves)
  const few = tiles.length <= FEW
  const isMap = tiles.length > MANY
  return [
    verdict(view),
    h('p', { class: 'small' }, fleet.lacks),
    h('ul', { class: 'open' }, fleet.open.map(openPlan)),
    h('div', {}, isMap && [summary(fleet, tiles), notUp(tiles)]), // a map is several screens long
    choices(view, measure, tiles),
    await found(view),
    h('div', { class: `fleet ${few ? 'few' : isMap ? 'map' : 'many'}`, id: 'fleet' },
      isMap ? fleetMap(byRack(tiles), measure, view.room) : h('div', { class: 'racks' }, byRack(tiles).map(([rack, inside]) => h('div', { class: 'rack', '--hosts': inside.length },
        h('h2', {}, rack || 'Hosts'),
        few ? h('ul', { class: 'tiles' }, inside.map((tile) => largeTile(tile, measure, moving)))
          : h('div', { class: 'tiles' }, inside.map((tile) => smallTile(tile, measure, vmsPerSquare(tiles))))))),
      few && s('svg', { id: 'arrows', 'aria-hidden': 'true' })),
    !isMap && summary(fleet, tiles),
    h('div', {}, measure === measures.heat && coolingCard(fleet)),
    summaryCard(view),
    idleDetails(fleet.status),
  ]
}
