/** One chart over time. The dygraphs library draws it, and is loaded when the first chart appears. */
import { h, tidy } from './dom.js'
import { memory, moment } from './format.js'

/**
 * @typedef {{label: string, style: 'mean' | 'max' | 'limit' | 'bars', colour: string, values: (number | null)[]}} Line colour is a CSS class
 * @typedef {{kind: 'standby' | 'alarm' | 'migration', from: number, until: number, text: string, code?: string, host?: string | null}} Mark
 *
 * @typedef {object} Chart Times are in milliseconds.
 * @property {number} from the time of each line's first value
 * @property {number} step
 * @property {Line[]} lines
 * @property {Mark[]} marks
 * @property {(value: number) => string} format
 * @property {boolean} [fromZero] false for temperatures
 * @property {(from: number, until: number) => void} [zoom]
 */

const MARKS_NAMED = 3
const DAY = 86_400_000

/** @type {Promise<any> | undefined} */
let library

function loadLibrary() {
  library ??= new Promise((resolve) => {
    const onload = () => {
      const Dygraph = Reflect.get(window, 'Dygraph')
      Dygraph.PLUGINS = [Dygraph.Plugins.Axes, Dygraph.Plugins.Grid] // its legend needs inline styles, which the page forbids
      resolve(Dygraph)
    }
    const onerror = () => { library = undefined } // the next redraw tries again
    document.head.append(Object.assign(document.createElement('script'), { src: 'dygraph.min.js', onload, onerror }))
  })
  return library
}

/** A canvas cannot use CSS variables, so an element resolves the colour. @param {string} className */
function colourOf(className) {
  const probe = document.body.appendChild(Object.assign(document.createElement('i'), { className: `probe ${className}` }))
  const { color } = getComputedStyle(probe)
  probe.remove()
  return color
}

/** @param {any} event */
function drawBars({ drawingContext: context, points, plotArea, color, dygraph }) {
  const width = Math.max(3, plotArea.w / points.length - 1)
  context.fillStyle = color
  for (const { canvasx, canvasy } of points) context.fillRect(canvasx - width / 2, canvasy, width, dygraph.toDomYCoord(0) - canvasy)
}

const STYLES = {
  mean: { strokeWidth: 2 },
  max: { strokeWidth: 1, fillGraph: true, fillAlpha: 0.12 },
  limit: { strokeWidth: 1.5, strokePattern: [6, 4], highlightCircleSize: 0 },
  bars: { plotter: drawBars, highlightCircleSize: 0 },
}

/** Standby shades the chart, an alarm is a bar at its top, and a migration is a tick at its bottom. @param {Mark[]} marks */
function markPainter(marks) {
  const colours = { standby: colourOf('mark-standby'), alarm: colourOf('mark-alarm'), migration: colourOf('mark-migration') }
  return (/** @type {CanvasRenderingContext2D} */ context, /** @type {any} */ area, /** @type {any} */ graph) => {
    for (const { kind, from, until } of marks) {
      const left = graph.toDomXCoord(from)
      const width = Math.max(kind === 'alarm' ? 4 : 2, graph.toDomXCoord(until) - left)
      context.fillStyle = colours[kind]
      if (kind === 'migration') context.fillRect(left - 1, area.y + area.h - 9, width, 9)
      else context.fillRect(left, area.y, width, kind === 'alarm' ? 5 : area.h)
    }
  }
}

/** @param {Chart} chart @param {number} row */
function describeRow({ from, step, lines, marks, format }, row) {
  const at = from + row * step
  const values = lines.flatMap(({ label, values: all }) => (typeof all[row] === 'number' ? `${label} ${format(all[row])}` : []))
  const near = marks.filter((mark) => mark.from < at + step && mark.until >= at).map((mark) => mark.text)
  const more = near.length > MARKS_NAMED ? [`and ${near.length - MARKS_NAMED} more`] : []
  return [moment(at), values.join(' · ') || 'no measurements', ...near.slice(0, MARKS_NAMED), ...more].join('\n')
}

/** @param {Date} date @param {number} span */
function timeLabel(date, span) {
  if (span > 100 * DAY) return date.toLocaleDateString(undefined, { month: 'short' })
  if (date.getHours() + date.getMinutes() === 0) return date.toLocaleDateString(undefined, { day: 'numeric', month: 'short' })
  return date.toLocaleTimeString(undefined, { timeStyle: 'short' })
}

/** Leaves room above the highest value for the marks of alarms. @param {Chart} chart */
function valueRange({ lines, fromZero = true }) {
  const known = lines.flatMap((line) => line.values).filter((value) => value !== null)
  const low = fromZero ? Math.min(0, ...known) : Math.min(...known) - 5
  return [low, low + Math.max(1, Math.max(...known) - low) * 1.12]
}

/** @param {Chart} chart @param {any} Dygraph */
function optionsOf(chart, Dygraph) {
  const { from, step, lines, format } = chart
  const rows = (lines[0]?.values ?? []).map((_, row) => [new Date(from + row * step), ...lines.map(({ values }) => values[row] ?? null)])
  const span = Math.max(1, rows.length - 1) * step
  const grid = colourOf('grid')
  return {
    file: rows,
    // The library treats labels as HTML, so it gets no names of hosts.
    labels: ['time', ...lines.map((_, i) => `line${i}`)],
    series: Object.fromEntries(lines.map((line, i) => [`line${i}`, { ...STYLES[line.style], color: colourOf(line.colour) }])),
    dateWindow: [from, from + span],
    axes: {
      x: { drawGrid: false, pixelsPerLabel: 55, axisLabelFormatter: (/** @type {Date} */ date) => timeLabel(date, span) },
      y: { valueRange: valueRange(chart), axisLabelWidth: 62, axisLabelFormatter: format, labelsKMG2: format === memory },
    },
    axisLabelFontSize: 12, axisLineColor: grid, gridLineColor: grid, gridLineWidth: 1, pointSize: 2, xRangePad: 4,
    // Without the library's touch handlers, a finger still scrolls the page.
    interactionModel: { ...(chart.zoom && { mousedown: Dygraph.defaultInteractionModel.mousedown }), willDestroyContextMyself: true },
    underlayCallback: markPainter(chart.marks),
    zoomCallback: chart.zoom,
  }
}

const darkScheme = matchMedia('(prefers-color-scheme: dark)')

class ChartElement extends HTMLElement {
  /** @type {Chart | undefined} */
  #chart
  /** @type {any} */
  #graph
  #drawn = ''
  #plot = document.createElement('div')
  #tooltip = document.createElement('p')

  /** @param {Chart} chart */
  set chart(chart) {
    this.#chart = chart
    void this.#draw()
  }

  #draw = async () => {
    const Dygraph = await loadLibrary()
    const content = JSON.stringify([this.#chart, darkScheme.matches])
    if (!this.isConnected || !this.#chart || content === this.#drawn) return
    this.#drawn = content
    const options = optionsOf(this.#chart, Dygraph)
    if (this.#graph) this.#graph.updateOptions(options)
    else this.#graph = new Dygraph(this.#plot, options.file, options)
  }

  /** The library reports only points with a value, but gaps and their marks need a tooltip too. @param {MouseEvent} event */
  #point({ clientX }) {
    if (!this.#graph || !this.#chart) return
    const x = clientX - this.getBoundingClientRect().left
    const row = Math.round((this.#graph.toDataXCoord(x) - this.#chart.from) / this.#chart.step)
    this.#tooltip.textContent = tidy(describeRow(this.#chart, Math.max(0, Math.min(row, this.#graph.numRows() - 1))))
    this.#tooltip.className = x > this.clientWidth / 2 ? 'left' : 'right'
  }

  connectedCallback() {
    this.append(this.#plot, this.#tooltip)
    this.onmousemove = (event) => this.#point(event)
    this.onmouseleave = () => this.#tooltip.replaceChildren()
    darkScheme.addEventListener('change', this.#draw)
  }

  disconnectedCallback() {
    darkScheme.removeEventListener('change', this.#draw)
    this.#graph?.destroy()
  }
}

customElements.define('skein-chart', ChartElement)

/** The caption has the main values, because a screen reader cannot read the canvas. @param {string} title @param {import('./dom.js').Child[]} caption @param {Chart} chart */
export function chartFigure(title, caption, chart) {
  return h('figure', { class: 'card', 'data-key': `${title} ${chart.lines.map((line) => line.style)}` },
    h('figcaption', {}, h('strong', {}, title), h('p', { class: 'small' }, caption)), h('skein-chart', { 'aria-hidden': 'true', '.chart': chart }))
}
