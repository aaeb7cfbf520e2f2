/** The summary of the last night or of another period, as skein summary prints it. */
import { callBehind } from './api.js'
import { h } from './dom.js'
import { byName, count, duration, moment, quantity, sentence } from './format.js'
import { badge, hostLink } from './parts.js'

/**
 * @typedef {{from: string, until: string}} Period @typedef {import('./dom.js').Child} Child
 * @typedef {{code: string, host: string | null, message: string, severity: string, from: string, until: string | null}} Alarm
 * @typedef {{kwh: number | null, money: number | null, currency: string | null, used_kwh: number | null, power: string | null, baseline: string, host_hours: number, hours_without_power: number, estimate_kwh?: number, missed?: string}} Saving
 * @typedef {{host: string, at: string, celsius?: number, percent?: number}} Peak
 * @typedef {Period & {period: string, recorded_seconds: number, saving: Saving, standby: {host: string, hours: number, periods: Period[]}[], migrations: {succeeded: number, failed: number}, hottest: Peak | null, busiest: Peak | null, alarms: Alarm[]}} Summary
 */

const HOUR = 3_600_000
const GAP_MIN = 300_000
const HOSTS_SHOWN = 6
const ALARMS_SHOWN = 3
/** @type {Record<string, string>} */
const TITLES = { 'last night': 'Last night', tonight: 'Tonight so far' }

/** @param {string} term @param {Child | Child[]} value @param {Child} detail */
const fact = (term, value, detail) => h('div', {}, h('dt', {}, term), h('dd', {}, value), h('dd', { class: 'small' }, detail))

/** @param {Summary} summary */
function facts({ saving: { kwh, money, currency, used_kwh: used, host_hours: hours, estimate_kwh: estimate }, standby, migrations, hottest, busiest }) {
  const worth = [money !== null && `${money.toFixed(2)} ${currency ?? ''}`, estimate && `${quantity(estimate, 'kWh')} expected`, used && `${quantity(used, 'kWh')} used`]
  return h('dl', {},
    fact('Energy saved', quantity(kwh, 'kWh'), worth.filter(Boolean).join(' · ')),
    fact('In standby', count(standby.length, 'host'), hours > 0 && `${duration(hours * HOUR)} in total`),
    fact('Migrations', quantity(migrations.succeeded, ''), migrations.failed > 0 ? h('span', { class: 'warning' }, `and ${migrations.failed} failed`) : 'none failed'),
    hottest && fact('Hottest moment', [hostLink(hottest.host), ` ${quantity(hottest.celsius, '°C')}`], moment(hottest.at)),
    busiest && fact('Busiest moment', [hostLink(busiest.host), ` ${quantity(busiest.percent, '%')}`], moment(busiest.at)))
}

/** @param {Child[]} items @param {number} shown @param {string} thing */
const folded = (items, shown, thing) => [h('ul', {}, items.slice(0, shown)),
  items.length > shown && h('details', {}, h('summary', {}, count(items.length - shown, `more ${thing}`)), h('ul', {}, items.slice(shown)))]

/** One track for each host, with a bar for each time in standby. @param {Summary} summary */
function standbyTracks(summary) {
  const start = Date.parse(summary.from)
  const length = Date.parse(summary.until) - start
  const clock = new Intl.DateTimeFormat(undefined, length > 25 * HOUR ? { day: 'numeric', month: 'short' } : { timeStyle: 'short' })
  /** @param {Period} period */
  const bar = ({ from, until }) => {
    const continues = Date.parse(until) >= Date.parse(summary.until) // the end of the period is not a wake-up
    const text = continues ? `from ${clock.format(Date.parse(from))}` : `${clock.format(Date.parse(from))} to ${clock.format(Date.parse(until))}`
    const share = (Date.parse(until) - Date.parse(from)) / length
    return h('span', { title: text, '--from': (Date.parse(from) - start) / length, '--share': share }, h('span', { class: share < 0.45 && 'hidden' }, text))
  }
  const tracks = summary.standby.toSorted((a, b) => byName(a.host, b.host)).map(({ host, hours, periods }) =>
    h('li', {}, hostLink(host), h('span', { class: 'track' }, periods.map(bar)), h('span', { class: 'small' }, duration(hours * HOUR))))
  return h('div', { class: 'tracks' }, h('h3', {}, 'Hosts in standby'),
    h('p', { class: 'small', 'aria-hidden': 'true' }, [0, 1, 2, 3].map((i) => h('span', {}, clock.format(start + (i * length) / 3)))), folded(tracks, HOSTS_SHOWN, 'host'))
}

/** @param {Summary} summary */
function attention({ alarms, migrations }) {
  const items = alarms.map(({ message, severity, from, until }) => h('li', {}, badge(until ? 'resolved' : severity), ` ${sentence(message)} `,
    h('span', { class: 'small' }, until ? `${moment(from)}, for ${duration(Date.parse(until) - Date.parse(from))}` : `since ${moment(from)}`)))
  if (migrations.failed > 0) items.unshift(h('li', {}, badge('failed'), ' ', h('a', { href: '#/plans' }, count(migrations.failed, 'migration'))))
  return h('div', {}, h('h3', {}, 'Alarms and failures'), items.length > 0 ? folded(items, ALARMS_SHOWN, 'alarm') : h('p', {}, 'There were none.'))
}

/** @param {Summary} summary */
function footnote({ from, until, recorded_seconds: recorded, saving: { kwh, power, baseline, money, hours_without_power: unrated } }) {
  const gap = Date.parse(until) - Date.parse(from) - recorded * 1000
  const hasSaving = power !== null && kwh !== null
  return h('p', { class: 'small' }, hasSaving && `The saving is based on ${power} power. The baseline is ${baseline}. `,
    unrated > 0 && `Hosts without power readings were in standby for ${duration(unrated * HOUR)}. `,
    hasSaving && money === null && 'To see the saving in money, set energy.price. ', gap >= GAP_MIN && `Measurements are missing for ${duration(gap)}.`)
}

/** The page does not wait for the summary. @param {import('./types.js').View} view @param {string} query @returns {Summary | Error | undefined} */
const readSummary = (view, query) => callBehind(`/v1/summary?${query}`, undefined, view.redraw, 60_000)

/** @param {import('./types.js').View} view */
export function savingInWords(view) {
  const summary = readSummary(view, '')
  if (summary === undefined || summary instanceof Error) return false
  return (summary.saving.kwh ?? 0) >= 0.05 && `${quantity(summary.saving.kwh, 'kWh')} saved ${summary.period}`
}

/** @param {import('./types.js').View} view @param {string} [query] a period other than the last night */
export function summaryCard(view, query = '') {
  const summary = readSummary(view, query)
  if (summary === undefined || summary instanceof Error) return h('p', { class: 'small' }, summary && `Cannot load the summary: ${summary.message}`)
  const hasTracks = summary.standby.some((host) => host.periods.length > 0)
  return h('section', { class: 'card night' },
    h('h2', {}, TITLES[summary.period] ?? 'Summary', ' ', h('span', { class: 'small' }, `${moment(summary.from)} to ${moment(summary.until)}`)),
    summary.recorded_seconds === 0 && summary.alarms.length === 0 ? h('p', {}, 'Nothing was recorded in this period.')
      : [facts(summary), summary.saving.missed && h('p', { class: 'warning' }, summary.saving.missed), h('div', { class: 'halves' }, hasTracks && standbyTracks(summary), attention(summary)), footnote(summary)])
}
