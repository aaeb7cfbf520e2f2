/** The past of the cluster and of its zones: a summary, charts, events, and a calendar of migrations. */
import { callSeldom } from './api.js'
import { chartsOf, periodQuery, selectRange } from './charts.js'
import { h } from './dom.js'
import { byName, count } from './format.js'
import { choice } from './forms.js'
import { summaryCard } from './night.js'
import { card, pageButton } from './parts.js'
import { timelineCard } from './timeline.js'

/** @typedef {import('./types.js').View} View @typedef {import('./types.js').Host} Host */

const WEEKS = 5
const COUNT_SECONDS = 900 // divides the offset of every time zone

async function calendar() {
  const now = new Date()
  /** Days from the Monday with which it begins, in the reader's zone. @param {number} n */
  const day = (n) => new Date(now.getFullYear(), now.getMonth(), now.getDate() - ((now.getDay() + 6) % 7) - 7 * (WEEKS - 1) + n)
  /** @type {Partial<import('./charts.js').Marks>} */
  const { counts } = await callSeldom(`/v1/marks?seconds=${(7 * WEEKS + 1) * 86_400}&step=${COUNT_SECONDS}`, 15_000).catch(() => ({}))
  if (!counts) return null // the charts show the error
  const week = [0, 1, 2, 3, 4, 5, 6]
  /** @param {number} n */
  const cell = (n) => {
    const [from, until] = [day(n).getTime(), day(n + 1).getTime()]
    const within = counts.filter(({ at }) => Date.parse(at) >= from && Date.parse(at) < until)
    const done = within.reduce((sum, one) => sum + one.succeeded, 0)
    const failed = within.reduce((sum, one) => sum + one.failed, 0)
    return h('td', { class: failed > 0 ? 'shade7' : done > 0 && 'shade0' }, day(n) <= now && [
      h('div', {}, day(n).toLocaleDateString(undefined, n === 0 || day(n).getDate() === 1 ? { month: 'short', day: 'numeric' } : { day: 'numeric' })),
      done > 0 && h('b', {}, count(done, 'move')), failed > 0 && h('b', {}, `${failed} failed`)])
  }
  return card('Migrations and failures per day', h('table', { class: 'calendar' },
    h('thead', {}, h('tr', {}, week.map((n) => h('th', { scope: 'col' }, day(n).toLocaleDateString(undefined, { weekday: 'short' }))))),
    h('tbody', {}, Array.from({ length: WEEKS }, (_, row) => h('tr', {}, week.map((n) => cell(7 * row + n)))))))
}

/** A host in "dc1/rack2" is also in the zone "dc1", and in the cluster, which is the zone "". @param {Host} host */
function zonesOf({ failure_domain: domain }) {
  const levels = domain?.split('/') ?? []
  return ['', ...levels.map((_, i) => levels.slice(0, i + 1).join('/'))]
}

/** @param {View} view @param {string} name @param {import('./dom.js').Child} [summary] */
async function zoneParts(view, name, summary) {
  const zones = [...new Set(view.fleet.hosts.flatMap(zonesOf))].sort(byName)
  const hosts = view.fleet.hosts.filter((host) => zonesOf(host).includes(name)).map((host) => host.name)
  /** @param {string} zone */
  const open = (zone) => { location.hash = zone === '' ? '#/history' : `#/zone/${encodeURIComponent(zone)}` }
  return [h('div', { class: 'toolbar heading' }, h('h1', {}, name === '' ? 'History' : `History of ${name}`),
    zones.length > 1 && choice('Zone', 'zone', zones.map((zone) => [zone, zone || 'Whole cluster']), name, open),
    name === '' && pageButton('Monthly report', 'month')),
  await chartsOf(view, { kind: 'zone', name, hosts }, summary)]
}

/** @param {View} view */
export const zonePage = (view) => zoneParts(view, view.argument)

let linkedHours = ''

/** An address such as #/history/168 selects that many hours. @param {View} view */
export async function historyPage(view) {
  if (view.argument !== linkedHours && /^[1-9]\d{0,3}$/.test(view.argument)) selectRange(Number(view.argument))
  linkedHours = view.argument
  const parts = await Promise.all([zoneParts(view, '', summaryCard(view, periodQuery())), timelineCard('Migrations and commands', periodQuery()), calendar()])
  return parts.flat()
}
