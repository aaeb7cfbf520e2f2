/**
 * A large fleet as a map: a block for each rack, a cell for each host. A browser needs up to a tenth of a millisecond for each element
 * that changes, so what changes with every look (shades, bars, figures) is one small drawing, under links that stay as they are.
 */
import { h, patch, s } from './dom.js'
import { alarmOf, levelOf, overheats, SHADES, shadeOf, speaks, stateOf } from './measures.js'
import { hostAddress, tileInWords } from './parts.js'

/** @typedef {import('./types.js').Tile} Tile @typedef {import('./measures.js').Measure} Measure */
/** @typedef {{measure: Measure, figured: Set<Tile>, label: (name: string) => string, perDot: number}} Look */
/** @typedef {{name: string, tiles: Tile[], span: number, columns: number, x: number, y: number, cell: number}} Block a rack, and where its cells are */

export const FIGURED = 20 // the highest so many show their figure

// In pixels, where a rem has 16; style.css has the same heights and gaps.
const HEIGHT = 34
const NARROWEST = 84
const LETTER = 7.2
const MARKS = 24 // beside a name
const BETWEEN = 16 // racks
const TITLE = 24 // a rack's
const TITLE_WIDTH = 140

const LETTERS = 20 // of a name
const DOTS = 7 // in each of two rows
const ROWS = 6 // that a usual rack has at most, where there is room

/** How many VMs a dot stands for. @param {Tile[]} tiles */
export const vmsPerDot = (tiles) => Math.ceil(Math.max(1, ...tiles.map((tile) => tile.count)) / (2 * DOTS))

/** Without the domain where that tells no hosts apart; of a long name its end, where the number is. @param {Tile[]} tiles */
function labeller(tiles) {
  const domain = /\.\D.*/.exec(tiles[0]?.host.name ?? '')?.[0] ?? ''
  const cut = tiles.every((tile) => tile.host.name.endsWith(domain)) ? domain.length : 0
  return (/** @type {string} */ name) => {
    const short = name.slice(0, name.length - cut)
    return short.length > LETTERS ? `…${short.slice(1 - LETTERS)}` : short
  }
}

/** @param {Tile[]} tiles @param {Measure} measure */
function highest(tiles, measure) {
  const levels = tiles.map((tile) => ({ tile, level: levelOf(tile.host, measure) ?? -1 }))
  return new Set(levels.filter((one) => one.level >= 0).sort((a, b) => b.level - a.level).slice(0, FIGURED).map((one) => one.tile))
}

/** @param {Tile} tile @param {Look} look */
function link(tile, { measure, label }) {
  const { host, stay, leave, arrive } = tile
  const state = overheats(host) || stateOf(host)
  const name = label(host.name)
  const facts = `${speaks(host) ? `${measure.text(host)}, ` : ''}${tileInWords(tile)}`
  const marks = `${leave ? '↑' : ''}${arrive ? '↓' : ''}${stay ? '⚑' : ''}`
  return h('a', { class: `host${state === 'up' ? '' : ' off'}${alarmOf(host)}${leave || arrive ? ' busy' : ''}`, id: `host-${host.name}`, href: hostAddress(host.name),
    'aria-label': `${name}${state === 'up' ? '' : ` ${state}`}: ${facts}${name === host.name ? '' : ` (${host.name})`}` },
  name, marks && h('i', {}, marks), state !== 'up' && h('b', {}, ` ${state}`))
}

/**
 * Where the style sheet's grid will put them. Racks stand side by side, as wide as a usual one needs; a larger one takes the room of several.
 * @param {[string, Tile[]][]} racks @param {number} cell the narrowest @param {number} room
 */
function arrange(racks, cell, room) {
  const usual = racks.map(([, tiles]) => tiles.length).sort((a, b) => a - b)[racks.length >> 1] ?? 1
  const across = Math.max(1, Math.floor((room + BETWEEN) / (Math.max(TITLE_WIDTH, cell * Math.ceil(usual / ROWS)) + BETWEEN)))
  const step = (room + BETWEEN) / across
  let [taken, top, height] = [0, 0, 0]
  /** @type {Block[]} */
  const blocks = racks.map(([name, tiles]) => {
    const span = Math.max(1, Math.min(across, Math.round(tiles.length / usual)))
    if (taken + span > across) [taken, top] = [0, height + BETWEEN]
    const width = span * step - BETWEEN
    const columns = Math.max(1, Math.floor(width / cell))
    const block = { name, tiles, span, columns, x: taken * step, y: top + TITLE, cell: width / columns }
    height = Math.max(height, block.y + Math.ceil(tiles.length / columns) * HEIGHT)
    taken += span
    return block
  })
  return { blocks, across, height }
}

/** Shades, a bar for eyes and screens without colours, the VMs, and a few figures. @param {Block[]} blocks @param {Look} look */
function ground(blocks, { measure, figured, perDot }) {
  const shades = Array.from({ length: SHADES + 1 }, () => '') // the last: unknown
  let bars = ''
  let dots = ''
  /** @type {import('./dom.js').Part[]} */
  const figures = []
  for (const block of blocks) {
    const width = Math.round(block.cell) - 2
    block.tiles.forEach((tile, i) => {
      const { host, count, leave, arrive } = tile
      const x = Math.round(block.x + (i % block.columns) * block.cell)
      const y = block.y + Math.floor(i / block.columns) * HEIGHT
      const level = levelOf(host, measure)
      shades[level === null ? SHADES : shadeOf(level)] += `M${x} ${y}h${width}v${HEIGHT - 2}H${x}z`
      if (level !== null) bars += `M${x} ${y + HEIGHT - 3}h${Math.round(Math.max(0, Math.min(1, level)) * width)}`
      if (stateOf(host) !== 'up' || overheats(host)) return // its state stands in the second line
      if (leave || arrive || figured.has(tile)) figures.push(s('text', { x: x + width - 4, y: y + 26 }, measure.text(host)))
      const n = Math.ceil(count / perDot)
      dots += `M${x + 4} ${y + 20}h${4 * Math.ceil(n / 2)}M${x + 4} ${y + 24}h${4 * Math.floor(n / 2)}`
    })
  }
  return [...shades.map((d, shade) => s('path', { class: shade < SHADES ? `cells shade${shade}` : 'cells', d })),
    s('path', { class: 'bars', d: bars }), s('path', { class: 'dots', d: dots }), ...figures]
}

/** A link's label is shown to the pointer and to the keyboard. Not as a title of them all: each new one has its link styled anew. @param {Event} event */
function tell(event) {
  const link = /** @type {Element} */ (event.target).closest('a')
  if (event.type === 'focusin') patch('told', link?.ariaLabel)
  else if (link) link.title = link.ariaLabel ?? ''
}

/** @param {Event} event */
const untell = (event) => /** @type {Element} */ (event.target).closest('a')?.removeAttribute('title')

/** @param {[string, Tile[]][]} racks @param {Measure} measure @param {number} room pixels */
export function fleetMap(racks, measure, room) {
  const tiles = racks.flatMap(([, inside]) => inside)
  const look = { measure, figured: highest(tiles, measure), label: labeller(tiles), perDot: vmsPerDot(tiles) }
  const letters = Math.max(...tiles.map((tile) => look.label(tile.host.name).length))
  const { blocks, across, height } = arrange(racks, Math.max(NARROWEST, LETTER * letters + MARKS), room)
  return h('div', { class: 'racks', '--across': across, focusin: tell, pointerover: tell, pointerout: untell },
    h('p', { id: 'told', 'aria-hidden': 'true' }),
    s('svg', { viewBox: `0 0 ${room} ${height}`, preserveAspectRatio: 'none', 'aria-hidden': 'true' }, ground(blocks, look)),
    blocks.map((block) => h('div', { class: 'rack', '--span': block.span, '--columns': block.columns },
      h('h2', {}, block.name || 'Hosts'), h('div', { class: 'tiles' }, block.tiles.map((tile) => link(tile, look))))))
}
