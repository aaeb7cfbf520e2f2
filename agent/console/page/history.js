/** Load, heat, watts, sleeping hosts and moves over hours and days, and a calendar of moves and failures. */
import { callSeldom } from './api.js'
import { h, s } from './dom.js'
import { byName, count, quantity } from './format.js'
import { card, hostLink, plansUnread } from './parts.js'
import { timelineCard } from './timeline.js'

/** @typedef {import('./types.js').PlanSummary} PlanSummary @typedef {{at: number, value: number | null}} Sample */
/** @typedef {{every_s: number, until: string, hosts: Record<string, Record<string, (number | null)[]>>}} Minutes */
/** @typedef {{at: string} & Record<string, any>} Point of /v1/history */
/** @typedef {{from: number, until: number}} Span */

const HOUR = 3_600_000
const GAP = 300_000 // a shorter time without a record breaks no line
const WIDTH = 1000
const HEIGHT = 100
const BARS = 48
const MINUTES = 'history.hosts,history.every_s' // of a snapshot
const WEEKS = 5
const PLANS = 500 // what the voters remember

const SPANS = [{ hours: 1, label: 'Hour' }, { hours: 24, label: 'Day' }, { hours: 168, label: 'Week' }, { hours: 336, label: 'Two weeks' }]

/** key: of /v1/history; minutes: the same in a snapshot's last hour, host by host. */
const LINES = [
  { key: 'cpu_percent', label: 'CPU usage, whole fleet', unit: '%' },
  { key: 'busiest_percent', minutes: 'cpu.util', label: 'CPU usage, busiest host', unit: '%' },
  { key: 'cpu_celsius', minutes: 'temp.cpu', label: 'Highest CPU temperature', unit: '°C' },
  { key: 'inlet_celsius', minutes: 'temp.inlet', label: 'Highest inlet temperature', unit: '°C' },
  { key: 'watts', minutes: 'power.watts', label: 'Power, whole fleet', unit: 'W' },
  { key: 'asleep', label: 'Hosts in standby', unit: '' },
]

/** These are drawn for one host, and with a line for each host of a small cluster. */
const OF_HOST = [{ key: 'cpu_percent', label: 'CPU usage', unit: '%' }, { key: 'cpu_celsius', label: 'CPU temperature', unit: '°C' },
  { key: 'inlet_celsius', label: 'Inlet temperature', unit: '°C' }, { key: 'watts', label: 'Power', unit: 'W' }]
const COLOURS = 8 // of style.css

/** Where nothing is recorded, the planner still has every host's last hour. @param {Minutes} minutes @param {number} until @returns {Point[]} */
function pointsOf({ hosts, every_s: every }, until) {
  return Array.from({ length: 60 }, (_, i) => {
    /** @type {Point} */
    const point = { at: new Date(until - (59 - i) * every * 1000).toISOString() }
    for (const { key, minutes } of LINES) {
      const values = Object.values(hosts).flatMap((host) => host[minutes ?? '']?.at(i - 60) ?? [])
      if (values.length > 0) point[key] = key === 'watts' ? values.reduce((sum, value) => sum + value) : Math.max(...values)
    }
    return point
  })
}

/** A round number that is not below it. @param {number} value */
function ceiling(value) {
  const size = 10 ** Math.floor(Math.log10(Math.max(1, value)))
  return size * ([1, 2, 4, 6, 8].find((times) => times * size >= value) ?? 10)
}

/** @param {string} label @param {string | import('./dom.js').Child[]} said @param {string} top @param {Span} span @param {import('./dom.js').Part[]} shapes */
function chart(label, said, top, { from, until }, shapes) {
  const clock = new Intl.DateTimeFormat(undefined, until - from > 24 * HOUR ? { month: 'short', day: 'numeric' } : { timeStyle: 'short' })
  return h('figure', { class: 'card' }, h('figcaption', {}, h('strong', {}, label), h('p', { class: 'small' }, said)),
    h('div', { class: 'chart small', 'aria-hidden': 'true' }, h('div', { class: 'y' }, h('span', {}, top), h('span', {}, '0')),
      s('svg', { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none' }, shapes),
      h('div', { class: 'x' }, [from, (from + until) / 2].map((at) => h('span', {}, clock.format(at))), h('span', {}, 'now'))))
}

/** The line breaks where nothing was recorded. @param {Sample[]} samples @param {Span} span @param {number} top */
function path(samples, { from, until }, top) {
  const usual = samples.slice(1).map((one, i) => one.at - (samples[i]?.at ?? 0)).sort((a, b) => a - b)[Math.floor(samples.length / 2) - 1] ?? 0
  return samples.map(({ at, value }, i) => {
    const before = samples[i - 1]
    if (value === null) return ''
    const place = `${((WIDTH * (at - from)) / (until - from)).toFixed(1)} ${(HEIGHT * (1 - value / top)).toFixed(1)}`
    return before && before.value !== null && at - before.at <= Math.max(GAP, 3 * usual) ? `L${place}` : `M${place}h0`
  }).join('')
}

/** @param {(typeof LINES)[0]} line @param {Point[]} points @param {Span} span */
function lineChart({ key, label, unit }, points, span) {
  const samples = points.map((point) => ({ at: Date.parse(point.at), value: point[key] ?? null }))
  const known = samples.flatMap((one) => one.value ?? [])
  if (known.length === 0) return null
  const top = ceiling(Math.max(...known))
  const said = `last ${quantity(known.at(-1), unit)} · lowest ${quantity(Math.min(...known), unit)} · highest ${quantity(Math.max(...known), unit)}`
  return chart(label, said, quantity(top, unit), span, [s('path', { class: 'line', d: path(samples, span, top) })])
}

/** @param {(typeof OF_HOST)[0]} line @param {Point[]} points @param {Span} span */
function chartByHost({ key, label, unit }, points, span) {
  const lines = [...new Set(points.flatMap((point) => Object.keys(point.hosts ?? {})))].sort(byName)
    .map((name) => ({ name, samples: points.map((point) => ({ at: Date.parse(point.at), value: point.hosts?.[name]?.[key] ?? null })) }))
  const known = lines.flatMap(({ samples }) => samples.flatMap((one) => one.value ?? []))
  if (known.length === 0) return null
  const top = ceiling(Math.max(...known))
  return chart(`${label} of each host`, lines.map(({ name, samples }, i) => h('span', { class: `series series${i % COLOURS}` }, hostLink(name), ` ${quantity(samples.at(-1)?.value, unit)}`)),
    quantity(top, unit), span, lines.map(({ samples }, i) => s('path', { class: `line series${i % COLOURS}`, d: path(samples, span, top) })))
}

/** The last day of one host. Older voters send the whole fleet's values, without "host". @param {string} name */
export async function hostCharts(name) {
  const span = { from: Date.now() - 24 * HOUR, until: Date.now() + 1 }
  /** @type {{points: Point[]}} */
  const { points } = await callSeldom(`/v1/history?hours=24&host=${encodeURIComponent(name)}`, 30_000).catch(() => ({ points: [] }))
  return h('div', { class: 'charts even' }, OF_HOST.map((line) => lineChart(line, points.filter((point) => point.host === name), span)))
}

/** Moves count when their plan last changed. @param {PlanSummary[]} plans @param {number} from @param {number} until */
function movesWithin(plans, from, until) {
  const within = plans.filter((plan) => Date.parse(plan.changed_at) >= from && Date.parse(plan.changed_at) < until)
  return { done: within.reduce((sum, plan) => sum + (plan.succeeded ?? 0), 0), failed: within.reduce((sum, plan) => sum + (plan.failed ?? 0), 0) }
}

/** @param {PlanSummary[]} plans @param {Span} span */
function movesChart(plans, span) {
  const each = (span.until - span.from) / BARS
  const bars = Array.from({ length: BARS }, (_, i) => movesWithin(plans, span.from + i * each, span.from + (i + 1) * each))
  const top = ceiling(Math.max(...bars.map((bar) => bar.done + bar.failed)))
  const all = movesWithin(plans, span.from, span.until)
  /** @param {string} kind @param {number} i @param {number} n */
  const bar = (kind, i, n) => s('rect', { class: kind, x: (i * WIDTH) / BARS, width: WIDTH / BARS - 4, y: HEIGHT * (1 - n / top), height: (HEIGHT * n) / top })
  return chart('Migrations', `${all.done} done · ${all.failed} failed`, String(top), span,
    bars.flatMap(({ done, failed }, i) => [bar('failed', i, done + failed), bar('done', i, done)]))
}

/** @param {PlanSummary[]} plans */
function calendar(plans) {
  const now = new Date()
  /** Days from the Monday with which it begins, in the reader's zone. @param {number} n */
  const day = (n) => new Date(now.getFullYear(), now.getMonth(), now.getDate() - ((now.getDay() + 6) % 7) - 7 * (WEEKS - 1) + n)
  const week = [0, 1, 2, 3, 4, 5, 6]
  /** @param {number} n */
  const cell = (n) => {
    const { done, failed } = movesWithin(plans, day(n).getTime(), day(n + 1).getTime())
    return h('td', { class: failed > 0 ? 'shade7' : done > 0 && 'shade0' }, day(n) <= now && [
      h('div', {}, day(n).toLocaleDateString(undefined, n === 0 || day(n).getDate() === 1 ? { month: 'short', day: 'numeric' } : { day: 'numeric' })),
      done > 0 && h('b', {}, count(done, 'move')), failed > 0 && h('b', {}, `${failed} failed`)])
  }
  return card('Migrations and failures per day', h('table', { class: 'calendar' },
    h('thead', {}, h('tr', {}, week.map((n) => h('th', { scope: 'col' }, day(n).toLocaleDateString(undefined, { weekday: 'short' }))))),
    h('tbody', {}, Array.from({ length: WEEKS }, (_, row) => h('tr', {}, week.map((n) => cell(7 * row + n)))))),
  h('p', { class: 'small' }, `Based on the last ${PLANS} plans.`))
}

/** @param {import('./types.js').View} view */
export async function historyPage({ argument }) {
  const hours = SPANS.find((one) => String(one.hours) === argument)?.hours ?? 1
  const span = { from: Date.now() - hours * HOUR, until: Date.now() + 1 }
  const [recorded, { plans, unread }, timeline] = await Promise.all([
    callSeldom(`/v1/history?hours=${hours}`, 30_000).catch(() => ({ points: [] })), // older agents have none
    callSeldom(`/v1/plans?limit=${PLANS}`).catch(plansUnread), timelineCard('Migrations and commands', `seconds=${hours * 3600}`)])
  const minutes = recorded.points.length < 2 && (await callSeldom(`/v1/snapshot?fields=${MINUTES}`, 30_000).catch(() => ({}))).history
  const points = minutes ? pointsOf(minutes, span.until) : recorded.points
  const lines = LINES.map((line) => lineChart(line, points, span))
  return [
    h('h1', {}, 'History'),
    h('nav', { class: 'tabs', 'aria-label': 'Time range' }, h('span', { class: 'small' }, 'Last'),
      SPANS.map((one) => h('a', { href: `#/history/${one.hours}`, 'aria-current': one.hours === hours && 'true' }, one.label))),
    h('p', { class: 'small' }, lines.every((line) => line === null) && 'There are no measurements yet. The first values appear after a minute. ',
      recorded.missing?.length > 0 && `No records were received from ${recorded.missing.join(', ')}. The periods in which one of these hosts was the leader are missing.`),
    h('div', { class: 'charts' }, OF_HOST.map((line) => chartByHost(line, points, span)), lines, !unread && movesChart(plans, span)),
    timeline,
    unread ? h('p', { class: 'warning' }, unread) : calendar(plans),
  ]
}
