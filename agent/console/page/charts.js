/** The charts of the cluster, a zone, a host or a VM, with their range, zoom and marks. */
import { callBehind, callSeldom } from './api.js'
import { chartFigure } from './chart.js'
import { h } from './dom.js'
import { byName, duration, memory, moment, quantity } from './format.js'
import { checkbox } from './forms.js'
import { hostLink } from './parts.js'

/**
 * @typedef {import('./types.js').View} View @typedef {import('./chart.js').Line} Line @typedef {import('./chart.js').Mark} Mark
 * @typedef {{mean: (number | null)[], max: (number | null)[], overall: {mean: number, max: number, max_at: string}}} Series
 * @typedef {{from: string, until: string, step_seconds: number, series: Record<string, Series>}} Measurements
 * @typedef {{at: string, succeeded: number, failed: number}} Count
 * @typedef {{migrations: {at: string, vm: string, host: string | null, to: string}[], alarms: import('./night.js').Alarm[], limit: number, counts?: Count[]}} Marks
 * @typedef {{kind: 'zone' | 'host' | 'vm', name: string, hosts?: string[]}} Subject the zone "" is the cluster; hosts are those of a zone
 * @typedef {Required<Omit<import('./chart.js').Chart, 'lines' | 'format' | 'fromZero'>>} Frame
 */

const REFRESH = 15_000
const ZOOM_MIN = 600_000
const COLOURS = 8 // of style.css
const RANGES = { Hour: 1, Day: 24, Week: 168, Month: 744, Year: 8760 }

/** @param {string} name */
const unit = (name) => (/** @type {number} */ value) => quantity(value, name).trim()

/** @param {string} small @param {string} large a thousand times as much */
const scaled = (small, large) => (/** @type {number} */ value) => (value < 1000 ? quantity(value, small) : quantity(value / 1000, large))

/** A chart appears if its series has values. `ofZone` is its title for several hosts; without `title`, only they have it. */
const CHARTS = [
  { key: 'cpu_percent', title: 'CPU usage', format: unit('%') },
  { key: 'busiest_percent', ofZone: 'CPU usage of the busiest host', format: unit('%') },
  { key: 'cpu_steal_percent', title: 'CPU contention', format: unit('%') },
  { key: 'cpu_celsius', title: 'CPU temperature', ofZone: 'Highest CPU temperature', format: unit('°C'), limit: 'cpu_max_celsius' },
  { key: 'inlet_celsius', title: 'Inlet temperature', ofZone: 'Highest inlet temperature', format: unit('°C'), limit: 'inlet_max_celsius' },
  { key: 'watts', title: 'Power', format: scaled('W', 'kW') },
  { key: 'saved_watts', ofZone: 'Power saved', format: scaled('W', 'kW') },
  { key: 'standby', ofZone: 'Hosts in standby', format: unit('') },
  { key: 'memory_mib', title: 'Memory in use', format: memory },
  { key: 'io_mib_s', title: 'Disk', format: unit('MiB/s') },
  { key: 'net_mbps', title: 'Network', format: scaled('Mbit/s', 'Gbit/s') },
  { key: 'vms', title: 'Number of VMs', format: unit('') },
]

/** The alarms that each chart marks, by health code without "SKEIN_". @type {Record<string, string>} */
const ALARMS = {
  cpu_percent: 'HOST_SATURATED',
  busiest_percent: 'HOST_SATURATED',
  cpu_steal_percent: 'HOST_SATURATED',
  memory_mib: 'HOST_SATURATED',
  cpu_celsius: 'HOT_CPU PART_FAILED SENSOR_SUSPECT',
  inlet_celsius: 'HOT_INLET COOLING_FAILURE SENSOR_SUSPECT',
  watts: 'WAKE_FAILED STANDBY_FAILED',
  standby: 'WAKE_FAILED STANDBY_FAILED STANDBY_TOO_LONG NOTHING_SAVED WAKER_MISSING',
  io_mib_s: 'VMS_IO_ERROR STORAGE_HUNG POOL_UNRESPONSIVE',
  net_mbps: 'UPLINK_DOWN GUEST_SILENT',
  vms: 'HOST_SILENT HOST_LOST VMS_DOWN VMS_PANICKED',
  migrations: 'BREAKER_OPEN BACKING_OFF NEEDS_OPERATOR PLAN_STALLED VM_STALLED',
}

/** @param {string} key of a chart @param {Frame} frame */
const marksFor = (key, { marks }) => marks.filter(({ kind, code = '' }) => kind !== 'alarm' || ALARMS[key]?.split(' ').includes(code.replace(/^SKEIN_/, '')))

/** The hosts that are overlaid, by the name of their zone. @type {Map<string, string[]>} */
const compared = new Map()

// The period is kept from page to page, so that you can follow a peak from the cluster to a host and a VM.
let hours = RANGES.Day
/** @type {{from: number, until: number} | undefined} */
let zoomed

/** @param {number} newHours */
export function selectRange(newHours) {
  hours = newHours
  zoomed = undefined
}

export const periodQuery = () => (zoomed ? `from=${Math.floor(zoomed.from / 1000)}&until=${Math.ceil(zoomed.until / 1000)}` : `seconds=${hours * 3600}`)

/** @param {string} kind @param {string} name @param {string} period */
const measurementsPath = (kind, name, period) => `/v1/measurements?${period}&${kind}=${encodeURIComponent(name)}`

/** @param {string} kind @param {string} name @param {string} period @returns {Promise<Measurements>} */
const readMeasurements = (kind, name, period) => callSeldom(measurementsPath(kind, name, period), REFRESH)

/** @param {Measurements} data @param {string} state @returns {Mark[]} */
function stateMarks({ from, step_seconds: seconds, series }, state) {
  /** @type {Mark[]} */
  const marks = []
  series[state]?.mean.forEach((share, row) => {
    const start = Date.parse(from) + row * seconds * 1000
    const last = marks.at(-1)
    if (!share) return
    if (last?.until === start) last.until += share * seconds * 1000
    else marks.push({ kind: 'standby', from: start + (1 - share) * seconds * 1000, until: start + seconds * 1000, text: state })
  })
  return marks
}

/** @param {Subject} subject @param {Measurements} data @param {Marks} events @returns {Mark[]} */
function marksOf({ kind, name, hosts = [] }, data, { migrations, alarms }) {
  /** @param {(string | null)[]} involved */
  const concerns = (...involved) => kind !== 'zone' || name === '' || involved.some((host) => hosts.includes(host ?? ''))
  return [
    ...(kind === 'host' ? [...stateMarks(data, 'standby'), ...stateMarks(data, 'offline')] : []),
    ...alarms.filter((alarm) => concerns(alarm.host)).map(({ code, host, from, until, message }) =>
      /** @type {Mark} */ ({ kind: 'alarm', code, host, from: Date.parse(from), until: Date.parse(until ?? data.until), text: message })),
    ...migrations.filter(({ host, to }) => concerns(host, to)).map(({ at, vm, host, to }) =>
      /** @type {Mark} */ ({ kind: 'migration', from: Date.parse(at), until: Date.parse(at), text: `${vm}: ${host ?? '?'} → ${to}` })),
  ]
}

/** @param {(typeof CHARTS)[0]} chart @param {Subject} subject @param {Measurements} data @param {Frame} frame */
function metricChart({ key, title, ofZone, format, limit }, subject, data, frame) {
  const series = data.series[key]
  const limits = data.series[limit ?? '']
  const label = subject.kind === 'zone' ? ofZone ?? title : title
  if (!series || !label) return null
  /** @type {Line[]} */
  const lines = [{ label: 'highest', style: 'max', colour: 'line-max', values: series.max }, { label: 'mean', style: 'mean', colour: 'line-mean', values: series.mean }]
  if (limits) lines.push({ label: subject.kind === 'zone' ? 'lowest limit' : 'limit', style: 'limit', colour: 'mark-alarm', values: limits.mean })
  const { mean, max, max_at: at } = series.overall
  return chartFigure(label, [`mean ${format(mean)} · highest ${format(max)} (${moment(at)})`], { ...frame, marks: marksFor(key, frame), lines, format, fromZero: !limit })
}

/** @param {(typeof CHARTS)[0]} chart @param {string[]} hosts @param {Measurements[]} data of each host @param {Frame} frame */
function chartByHost({ key, title, format, limit }, hosts, data, frame) {
  /** @type {Line[]} */
  const lines = data.flatMap(({ series }, i) => (series[key] ? { label: hosts[i] ?? '', style: 'mean', colour: `series${i}`, values: series[key].max } : []))
  return title !== undefined && lines.length > 0 && chartFigure(`${title}: peak of each host`, lines.map(({ label, colour }) => h('span', { class: `series ${colour}` }, hostLink(label))),
    { ...frame, marks: marksFor(key, frame).filter(({ host }) => !host || hosts.includes(host)), lines, format, fromZero: !limit })
}

/** @param {Count[]} counts @param {number} until @param {Frame} frame */
function migrationChart(counts, until, frame) {
  const byTime = new Map(counts.map((count) => [Date.parse(count.at), count]))
  const rows = Array.from({ length: Math.ceil((until - frame.from) / frame.step) }, (_, row) => byTime.get(frame.from + row * frame.step) ?? { succeeded: 0, failed: 0 })
  /** @param {'succeeded' | 'failed'} result */
  const total = (result) => rows.reduce((sum, row) => sum + row[result], 0)
  return chartFigure('Migrations', [`${total('succeeded')} succeeded · ${total('failed')} failed`], { ...frame, marks: marksFor('migrations', frame), format: unit(''), lines: [
    { label: 'total', style: 'bars', colour: 'mark-migration', values: rows.map((row) => row.succeeded + row.failed) },
    { label: 'failed', style: 'bars', colour: 'mark-alarm', values: rows.map((row) => row.failed) }] })
}

/** The buttons give a keyboard or a finger the same zoom as dragging does. @param {View} view @param {Frame} frame @param {number} end */
function controls(view, frame, end) {
  const { from, until } = zoomed ?? { from: frame.from, until: end }
  const quarter = (until - from) / 4
  const ahead = zoomed ? Math.min(2, (Date.now() - until) / quarter) : 0 // the period never ends in the future
  /** @param {string} label @param {number} start @param {number} stop quarters by which the two ends move */
  const move = (label, start, stop, disabled = false) => h('button', { type: 'button', disabled, click: () => frame.zoom(from + start * quarter, until + stop * quarter) }, label)
  return h('div', { class: 'toolbar ranges' },
    h('span', { class: 'switch', role: 'group', 'aria-label': 'Time range' }, Object.entries(RANGES).map(([label, length]) =>
      h('button', { type: 'button', 'aria-pressed': String(!zoomed && length === hours), click: () => { selectRange(length); view.redraw() } }, label))),
    h('span', { class: 'switch', role: 'group', 'aria-label': 'Zoom' }, move('Earlier', -2, -2), move('Zoom in', 1, -1), move('Later', ahead, ahead, ahead * quarter < frame.step)),
    h('span', { class: 'small', id: 'period' }, `${moment(from)} to ${moment(until)}, in steps of ${duration(frame.step)}. Drag across a chart to zoom.`))
}

/** @param {View} view @param {Subject} subject @param {string[]} chosen */
function hostChooser(view, { name, hosts = [] }, chosen) {
  /** @param {string[]} next */
  const choose = (next) => () => {
    compared.set(name, next)
    view.redraw()
  }
  const boxes = hosts.toSorted(byName).map((host) => {
    const checked = chosen.includes(host)
    return checkbox(host, 'compared', { checked, disabled: !checked && chosen.length === COLOURS, change: choose(checked ? chosen.filter((one) => one !== host) : [...chosen, host]) })
  })
  return hosts.length > 1 && h('details', { id: 'compare' }, h('summary', {}, `Compare hosts${hosts.length > COLOURS ? ` (up to ${COLOURS})` : ''}`),
    h('div', { class: 'toolbar' }, hosts.length <= COLOURS && h('button', { type: 'button', click: choose(hosts) }, 'All'), h('button', { type: 'button', click: choose([]) }, 'None'), boxes))
}

/** @param {Subject} subject @param {Marks} events */
function legend({ kind }, { migrations, alarms, limit }) {
  const keys = { 'line-mean': 'mean', 'line-max': 'highest', 'mark-alarm': 'alarm or limit', 'mark-migration': 'migration', ...(kind === 'host' && { 'mark-standby': 'standby or offline' }) }
  return h('p', { class: 'small' }, Object.entries(keys).map(([colour, label]) => h('span', { class: `series ${colour}` }, label)),
    Math.max(migrations.length, alarms.length) >= limit && `Only the last ${limit} migrations and alarms are marked. Zoom in to see earlier ones.`)
}

/** @param {View} view @param {Subject} subject @param {import('./dom.js').Child} summary */
async function loadCharts(view, subject, summary) {
  const { kind, name, hosts = [] } = subject
  const chosen = hosts.filter((host) => compared.get(name)?.includes(host))
  const data = await readMeasurements(kind, name, periodQuery())
  const period = `from=${data.from}&until=${data.until}`
  const filter = kind === 'zone' ? `step=${data.step_seconds}` : `${kind}=${encodeURIComponent(name)}`
  /** @type {[Marks, ...Measurements[]]} */
  const [events, ...ofHosts] = await Promise.all([callSeldom(`/v1/marks?${period}&${filter}`, REFRESH),
    ...chosen.map((host) => readMeasurements('host', host, period))])
  /** @type {Frame} */
  const frame = { from: Date.parse(data.from), step: data.step_seconds * 1000, marks: marksOf(subject, data, events), zoom(from, until) {
    zoomed = { from: Math.min(from, until - ZOOM_MIN), until }
    view.redraw()
  } }
  const charts = CHARTS.map((chart) => chartByHost(chart, chosen, ofHosts, frame) || metricChart(chart, subject, data, frame))
  return [controls(view, frame, Date.parse(data.until)), h('div', {}, summary), hostChooser(view, subject, chosen),
    charts.some(Boolean) ? legend(subject, events) : h('p', {}, 'Nothing was measured in this period.'),
    h('div', { class: 'charts' }, charts, name === '' && migrationChart(events.counts ?? [], Date.parse(data.until), frame))]
}

/** @param {View} view @param {Subject} subject @param {import('./dom.js').Child} [summary] stands between the controls and the charts */
export async function chartsOf(view, subject, summary) {
  const parts = await loadCharts(view, subject, summary).catch((error) => h('p', { class: 'warning' }, `Cannot load the charts: ${error.message}`))
  return h('section', { id: 'charts', 'aria-label': 'Charts' }, parts)
}

/** One metric in the last half hour. The page does not wait for it. @param {View} view @param {Subject} subject @param {string} key @param {number} [limit] */
export function recentChart(view, { kind, name }, key, limit) {
  /** @type {Measurements | Error | undefined} */
  const data = callBehind(measurementsPath(kind, name, 'seconds=1800'), undefined, view.redraw, REFRESH)
  const chart = CHARTS.find((one) => one.key === key)
  if (data === undefined || data instanceof Error || !data.series[key] || !chart) return null
  const values = data.series[key].max
  /** @type {Line[]} */
  const lines = [{ label: 'highest', style: 'mean', colour: 'line-mean', values }]
  if (limit !== undefined) lines.push({ label: 'limit', style: 'limit', colour: 'mark-alarm', values: values.map(() => limit) })
  return chartFigure(kind === 'zone' ? chart.ofZone ?? '' : `${chart.title} of ${name}`, ['30 min'],
    { from: Date.parse(data.from), step: data.step_seconds * 1000, marks: kind === 'host' ? stateMarks(data, 'offline') : [], lines, format: chart.format, fromZero: !chart.limit })
}
