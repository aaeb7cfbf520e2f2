/** The report of one calendar month, from the leader's archive. */
import { agentTime } from './api.js'
import { h } from './dom.js'
import { choice } from './forms.js'
import { summaryCard } from './night.js'
import { timelineCard } from './timeline.js'

const MONTHS = 13 // the archive keeps a year
const title = new Intl.DateTimeFormat(undefined, { month: 'long', year: 'numeric', timeZone: 'UTC' })

/** Months are in UTC, as in skein report --month. @param {Date} date @param {number} later */
const startOfMonth = (date, later) => new Date(Date.UTC(date.getUTCFullYear(), date.getUTCMonth() + later))

/** @param {Date} start */
const nameOf = (start) => start.toISOString().slice(0, 'YYYY-MM'.length)

/** The address is #/month/YYYY-MM, or #/month for the current one. @param {import('./types.js').View} view */
export async function monthPage(view) {
  const now = new Date(agentTime())
  const months = Array.from({ length: MONTHS }, (_, i) => startOfMonth(now, -i))
  const start = view.argument ? months.find((month) => nameOf(month) === view.argument) : months[0]
  const heading = h('div', { class: 'toolbar heading' }, h('h1', {}, 'Monthly report'),
    choice('Month', 'month', months.map((month) => [nameOf(month), title.format(month)]), start && nameOf(start), (name) => { location.hash = `#/month/${name}` }))
  if (!start) return [heading, h('p', {}, 'The archive has no such month. Choose one from the list.')]
  const end = startOfMonth(start, 1)
  const period = `from=${start.getTime() / 1000}${end < now ? `&until=${end.getTime() / 1000}` : ''}`
  return [heading, summaryCard(view, period), await timelineCard('Migrations and commands', period),
    h('p', { class: 'small' }, 'The month begins and ends in UTC. For the migrations’ durations and for a page to print, run ', h('code', {}, `skein report --month ${nameOf(start)} -o html`), '.')]
}
