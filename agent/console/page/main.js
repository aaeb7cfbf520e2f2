/** Keeps the picture of the fleet up to date, and shows the page that the address names. */
import { alarmsPage, mainAlarms } from './alarms.js'
import { call, callSeldom, follow, forget, keep, leavePage, Refused } from './api.js'
import { drawArrows } from './arrows.js'
import { h, patch, tidy } from './dom.js'
import { drainPage } from './drain.js'
import { arrowsOf, FEW, fleetPage } from './fleet.js'
import { haPage } from './ha.js'
import { historyPage, zonePage } from './history.js'
import { hostPage } from './host.js'
import { hasIncident, incidentPage } from './incident.js'
import { followInvitation, isInvitation } from './invite.js'
import { hasEnded, KEEPERS, withRefusals } from './measures.js'
import { monthPage } from './month.js'
import { actionButton, plansUnread, say } from './parts.js'
import { placePage } from './place.js'
import { planPage, plansPage } from './plan.js'
import { policiesPage } from './policies.js'
import { policyPage } from './policy.js'
import { readRights } from './rights.js'
import { rulePage } from './rule.js'
import { rulesPage } from './rules.js'
import { settingsPage } from './settings.js'
import { passkeyPage, signInPage } from './signin.js'
import { drawStatus } from './status.js'
import { vmPage } from './vm.js'
import { vmsPage } from './vms.js'
import { workPage } from './work.js'

/** @typedef {import('./types.js').Fleet} Fleet @typedef {import('./types.js').View} View @typedef {import('./dom.js').Child} Child */

const EVERY = 5000 // milliseconds between two looks: loads and temperatures are no events
const EVERY_MOVING = 1000
const AFTER_EVENT = 300 // events come in bursts
// What is asked of all hosts every few seconds: a tenth of what there is.
const OF_HOSTS = 'name,state,alive,age_seconds,thermal,tags.cooling_zone,failure_domain,vms,planner,voter,cpu.cores,cpu.used_cores,cpu.model,memory.total_mib,memory.used_mib,memory.allocated_mib,memory.capacity_mib,' +
  'temperature.cpu_celsius,temperature.cpu_max_celsius,temperature.inlet_celsius,temperature.inlet_max_celsius,power.watts,power.curve_watts,power.can_wake'

/** Those without `below` stand in the menu. @type {Record<string, {title: string, below?: string, page: (view: View) => Child[] | Promise<Child[]>}>} */
const pages = {
  fleet: { title: 'Fleet', page: fleetPage },
  vms: { title: 'VMs', page: vmsPage },
  plans: { title: 'Plans', page: plansPage },
  alarms: { title: 'Alarms', page: alarmsPage },
  ha: { title: 'HA', page: haPage },
  policies: { title: 'Policies', page: policiesPage },
  rules: { title: 'Rules', page: rulesPage },
  work: { title: 'Operations', page: workPage },
  history: { title: 'History', page: historyPage },
  settings: { title: 'Settings', page: settingsPage },
  host: { title: 'Host', below: 'fleet', page: hostPage },
  zone: { title: 'Zone', below: 'history', page: zonePage },
  month: { title: 'Monthly report', below: 'history', page: monthPage },
  drain: { title: 'Drain', below: 'work', page: drainPage },
  vm: { title: 'VM', below: 'vms', page: vmPage },
  place: { title: 'Place', below: 'vms', page: placePage },
  policy: { title: 'Policy', below: 'policies', page: policyPage },
  rule: { title: 'Rule', below: 'rules', page: rulePage },
  plan: { title: 'Plan', below: 'plans', page: planPage },
  passkey: { title: 'Passkey', below: '', page: (view) => passkeyPage(view.session) },
}

/** @type {import('./sign.js').Session} */
let session
/** @type {Fleet | undefined} */
let fleet

const isOutside = () => session.person === null && session.challenge !== ''

function route() {
  const [, name = '', ...rest] = location.hash.split('/')
  const argument = rest.filter(Boolean).join('/') // the name of a zone has slashes
  const known = Object.hasOwn(pages, name) ? name : 'fleet'
  try {
    return { name: known, argument: decodeURIComponent(argument) }
  } catch {
    return { name: known, argument }
  }
}

/* ---- asking ---- */

/**
 * Only the leader knows all VMs.
 * @param {boolean} all false: those will do that may not be able to move @returns {Promise<Pick<Fleet, 'vms' | 'lacks'>>}
 */
async function readVms(all) {
  try {
    const { vms, partial } = await callSeldom(`/v1/vms?fields=name,uuid,host,state,availability,desired.next,${KEEPERS}${all ? '' : `&having=${KEEPERS}`}`)
    return { vms, lacks: partial ? 'The leader is not responding, so only the VMs of this agent’s host are listed by name.' : '' }
  } catch (error) {
    if (!(error instanceof Refused) || error.status === 0 || error.status === 401) throw error
    return { vms: [], lacks: `Only VM counts are available, not VM names: ${error.message}.` }
  }
}

/** Without a planner there are no plans to be had, and the status says why. @returns {Promise<Fleet>} */
async function readFleet() {
  const listed = call('/v1/plans').catch(plansUnread)
  const [status, { hosts }, { plans, unread = '' }, rights] = await Promise.all([call('/v1/status'), call(`/v1/hosts?fields=${OF_HOSTS}`), listed, readRights(session.person)])
  /** @param {Fleet['plans']} list */
  const done = (list) => list.reduce((sum, plan) => sum + (plan.succeeded ?? 0), 0)
  if (fleet && done(fleet.plans) !== done(plans)) forget()
  const unended = /** @type {Fleet['plans']} */ (plans).filter((plan) => !hasEnded(plan.state)).slice(0, 20)
  const [vms, ...open] = await Promise.all([readVms(hosts.length <= FEW), ...unended.map((plan) => call(`/v1/plans/${plan.id}`))])
  return { status, rights, hosts, plans, unread, open, lacks: vms.lacks, vms: withRefusals(vms.vms, { status, hosts }) }
}

/* ---- drawing ---- */

/** @param {View} view @param {string} current */
function drawHeader(view, current) {
  const wait = view.fleet.plans.filter((plan) => plan.state === 'PENDING_APPROVAL').length
  const alarms = mainAlarms(view.fleet.status)
  const tone = alarms.some((one) => one.severity === 'error') ? 'severe' : 'bad'
  /** @type {Record<string, Child>} */
  const badges = { plans: wait > 0 && h('span', { class: 'badge wants' }, `${wait} to approve`), alarms: alarms.length > 0 && h('span', { class: `badge ${tone}` }, alarms.length) }
  patch('role', view.fleet.rights.user?.roles.join() === 'viewer' && 'As a viewer, you cannot change anything.')
  patch('nav', Object.entries(pages).filter(([, { below }]) => below === undefined).map(([name, { title }]) =>
    h('a', { href: `#/${name}`, 'aria-current': name === current && 'page' }, title, badges[name] && [' ', badges[name]])))
}

function room() {
  const main = /** @type {Element} */ (document.getElementById('main'))
  const { paddingLeft, fontSize } = getComputedStyle(main)
  return ((main.clientWidth - 2 * parseFloat(paddingLeft)) * 16) / parseFloat(fontSize)
}

let drawn = 0

/** Newer drawings win: one whose answers come late is thrown away. The time that it takes is a measure named "draw". */
async function draw() {
  const mine = ++drawn
  const start = performance.now()
  const { name, argument } = route()
  const { title, below, page } = /** @type {(typeof pages)[string]} */ (pages[name])
  const now = fleet
  if (now === undefined) return
  const view = { fleet: now, session, argument, room: room(), refresh, redraw: () => void draw() }
  const showsIncident = name === 'fleet' && argument === '' && hasIncident(now)
  const body = await Promise.resolve(showsIncident ? incidentPage(view) : page(view))
    .catch((error) => (error instanceof Refused ? [h('h1', {}, title), h('p', { class: 'warning' }, error.message)] : Promise.reject(error)))
  if (mine !== drawn) return
  drawHeader(view, below ?? name)
  drawStatus(view, showsIncident ? 'incident' : name)
  patch('main', h('div', { id: `page-${name}${below ? `-${argument}` : ''}` }, body))
  drawArrows(arrowsOf(now))
  document.title = tidy(`${title} – ${now.status.cluster}`)
  performance.clearMeasures('draw')
  performance.measure('draw', { start })
}

/* ---- again and again, while somebody looks ---- */

/** @type {ReturnType<typeof setTimeout> | undefined} */
let timer
let due = Infinity
let looking = false
let listening = new AbortController()

/** Unless a look is due sooner. @param {number} ms */
function lookIn(ms) {
  if (performance.now() + ms >= due) return
  due = performance.now() + ms
  clearTimeout(timer)
  timer = setTimeout(() => void look(), ms)
}

/** Those who wait for the next look. @type {(() => void)[]} */
const waiting = []

/** @returns {Promise<void>} */
function refresh() {
  lookIn(0)
  return new Promise((done) => waiting.push(done))
}

async function look() {
  due = Infinity
  if (looking) return lookIn(AFTER_EVENT)
  const served = waiting.splice(0)
  if (document.visibilityState !== 'visible' || isOutside()) return served.forEach((done) => done())
  looking = true
  try {
    fleet = await readFleet()
    await draw()
  } catch (error) {
    if (fleet) { // the page must not go on saying that all is well
      fleet = { ...fleet, isOutdated: true }
      if (route().name === 'fleet') await draw().catch(() => {})
    }
    patch('why', h('b', { class: 'warning' }, error instanceof Refused ? error.message : `This page failed: ${String(error)}`), fleet && ' The data on this page is out of date.')
    if (error instanceof Refused && error.status === 401 && session.challenge !== '') await begin().catch(() => {}) // the next look tries again
  }
  looking = false
  for (const done of served) done()
  lookIn(fleet?.status.in_flight.length ? EVERY_MOVING : EVERY)
}

/** A hidden page neither asks nor listens, so it costs the agent nothing. */
function listen() {
  listening.abort()
  listening = new AbortController()
  if (document.visibilityState !== 'visible' || isOutside()) return
  lookIn(0)
  void follow(() => lookIn(AFTER_EVENT), listening.signal)
}

function drawOutside() {
  fleet = undefined
  for (const id of ['nav', 'role', 'why', 'health']) patch(id)
  const { name } = route()
  patch('main', h('div', { id: `outside-${name}` }, name === 'passkey' ? passkeyPage(session) : signInPage(session, begin)))
}

async function signOut() {
  await call('/console/sign-out', {})
  location.reload()
  return ''
}

/** Who looks? */
async function begin() {
  session = await call('/console/session')
  if (session.key) keep(session.key)
  patch('cluster', session.cluster)
  patch('person', session.person && h('a', { href: '#/passkey', title: 'Register a passkey' }, session.person), ' ',
    session.can_sign_out && actionButton('Sign out', 'sign-out', signOut))
  if (isOutside()) drawOutside()
  listen()
}

let shown = route()

/** A screen reader begins anew at another page, but not where only a choice on the same one has changed. */
function go() {
  const next = route()
  if (next.name !== shown.name || pages[next.name]?.below) {
    document.getElementById('main')?.focus({ preventScroll: true })
    scrollTo(0, 0)
    say('')
    leavePage()
  }
  shown = next
  if (isOutside()) drawOutside()
  else void draw()
}

document.getElementById('skip')?.addEventListener('click', (event) => {
  event.preventDefault() // its address would be taken for a page's
  document.getElementById('main')?.focus()
})
const isInvited = isInvitation()
addEventListener('hashchange', () => (isInvited || isInvitation() || location.hash.startsWith('#key=')) && location.reload())
try {
  if (isInvited) void followInvitation()
  else {
    await begin()
    addEventListener('hashchange', go)
    addEventListener('resize', () => route().name === 'fleet' && void draw())
    document.addEventListener('visibilitychange', listen)
  }
} catch (error) {
  patch('main', h('div', { class: 'card narrow' }, h('h1', {}, 'Cannot open the console'), h('p', {}, /** @type {Error} */ (error).message)))
}
