// Both pages on made-up fleets: what a test's cluster is too small, too young or too honest for. SKEIN is the program, FOLDER is for files.
// The console's files are served by a stand-in for the agent. The step "figures" measures, and judges nothing.
import { execFileSync } from 'node:child_process'
import { readFile, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { digest, hex } from '../../agent/console/page/canon.js'
import { chosen, go, looks, open, quiet, run, say, shows } from './browser.mjs'
import { fleetOf, ODD_NAMES } from './fleet.mjs'
import { archiveOf } from './measurements.mjs'

const FILES = new URL('../../agent/console/page/', import.meta.url)
const DYGRAPHS = '/usr/share/javascript/dygraphs/dygraph.min.js'
const TYPES = { html: 'text/html', css: 'text/css', js: 'text/javascript', svg: 'image/svg+xml' }
const HOUR = 3_600_000

/** @param {number} hours */
const ago = (hours) => new Date(Date.now() - hours * HOUR).toISOString()

/** Three VMs leave hv2; the first is on its way. @param {ReturnType<typeof fleetOf>} fleet */
async function planOf({ vms, hosts }) {
  const actions = vms.slice(10, 13).map((vm, i) => ({ id: `s1-${i}`, type: 'migrate', vm: vm.name, uuid: vm.uuid, from: 'hv2', to: `hv${i === 0 ? 1 : Math.min(hosts.length, 30 * i)}`,
    ...(i === 2 && { carrier: 'OpenStack Nova' }), reason: 'hv2 is too hot', parameters: { downtime_ms: 300, tls: i !== 1, zstd_level: 3, parallel: 4 }, estimate: { ms: 9000, downtime_ms: 60, mib: 8192 } }))
  actions[0].files = [{ path: '/images/a.qcow2', mib: 3072, deleted: true, unchanged_mib: 2048 }, { path: '/images/base.qcow2', mib: 1024, deleted: false }]
  actions[1].files = [{ path: '/images/b.raw', mib: 1024, deleted: true, full_copy_reason: 'the destination has no copy' }]
  const body = { class: 'thermal', reason: 'hv2 at 82.6 °C (limit 75)', policy: { name: 'thermal_relief' }, steps: [{ actions }], refused: [], predicted: { makespan_ms: 18000 } }
  const own = hex(await digest('skein.plan/1', body))
  return { id: own.slice(0, 12), digest: own, body, state: 'ONGOING', made_at: ago(0.1), changed_at: ago(0), approvals: [{ person: 'anna', verdict: 'approve', at: ago(0) }],
    results: [{ action: 's1-0', state: 'STARTED', ended_at: null }], progress: { 's1-0': { percent: 40, remaining_mib: 512, eta_ms: 4000, phase: 'comparing and sending the disks' } } }
}

/** What an agent would answer, by path. @param {number} n hosts @param {number} [seed] */
async function answersOf(n, seed) {
  const fleet = fleetOf(n, seed)
  const plan = await planOf(fleet)
  const past = Array.from({ length: 40 }, (_, i) => ({ id: `p${i}`, state: 'SUCCEEDED', reason: 'night', actions: 5, succeeded: 1 + (i % 5), failed: Number(i === 6), made_at: ago(11 * i + 1), changed_at: ago(11 * i + 1) }))
  return {
    '/console/session': { person: 'anna', signs: 'key', cluster: 'dc1', challenge: '', domains: [] },
    '/v1/status': { cluster: 'dc1', host: 'hv1', planner: { host: 'hv1' }, vms: 10 * n, health: [], in_flight: [plan.body.steps[0].actions[0]] },
    '/v1/hosts': { hosts: fleet.hosts.map((host) => ({ ...host, alive: true, vms: 10 })) },
    '/v1/vms': { vms: fleet.vms, partial: false },
    ...Object.fromEntries(past.map((one) => [`/v1/plans/${one.id}`, { ...one, body: { steps: [] }, results: [] }])),
    '/v1/plans': { plans: [{ ...plan, body: undefined, reason: plan.body.reason, actions: 3 }, ...past] },
    [`/v1/plans/${plan.id}`]: plan,
    ...archiveOf(ODD_NAMES[0]),
    '/v1/timeline': { total: 1, records: [{ at: ago(2), event: 'migrate', vm: ODD_NAMES[0], uuid: 'u', host: null, to: 'hv1', state: 'SUCCEEDED', cause: 'manual', reason: 'migrated outside Skein' }] },
    '/v1/placements': { ranking: [], rejected: [], warnings: [] },
    '/v1/ha': { enabled: false, consent: null, hosts: [], vms: [], fencing: [] },
    '/v1/bmcs': { bmcs: [{ host: 'hv1', verified: true, checked_by: 'hv3' }, { host: 'hv2', verified: true, checked_by: 'hv1', error: 'the BMC refuses the password' }] },
    '/v1/power': { hosts: [{ host: 'hv3', awake: { code: 'UNTESTED', message: 'it has not passed a wake test', remedy: 'run the test: skein power enable' } }] },
    '/v1/tags': { tags: [] },
    '/v1/users': { users: [] },
    '/v1/commands': { commands: [] },
    '/v1/commands/check': { changed: true, warnings: [] },
    '/v1/config': { settings: [] },
    [`/v1/vms/${fleet.vms.at(-4).uuid}/why`]: { reasons: [], destinations: [], parameters: null, warnings: [] },
    '/v1/why': { reasons: [] },
    '/v1/incidents': { cooling: null, failed_hosts: [] },
    '/v1/selection': ({ tags }) => ({ vms: fleet.vms.filter((vm) => Object.entries(vm.tags ?? {}).some((tag) => tag.join('=') === tags)) }),
    '/v1/roll': { roll: { id: 'r1', state: 'stopped', over: false, message: 'hv2 has not come back', program: 'patch', person: 'olga', since: ago(1), moves: 20,
      hosts: ['done', 'working', 'waiting'].map((stage, i) => ({ host: `hv${i + 1}`, stage, failed: i === 1, moves: i < 2 ? 10 : 0, vms: i === 1 ? 0 : 15, message: '' })) } },
    '/v1/maintenance': { hosts: [] },
    '/v1/leftovers': { leftovers: [], kept_copies: [] },
    '/v1/freezes': { freezes: [] },
    '/v1/holds': { holds: [], all: [] },
    '/v1/orders': { orders: [{ name: 'nightly', policy: 'balance', policy_digest: 'b1', moves_per_hour: 20, person: 'olga', since: ago(1), expires_at: ago(-24) }] },
    '/v1/policies': { policies: [['balance', 'auto'], ['spread', 'manual']].map(([name, level]) =>
      ({ name, state: 'ok', active: { digest: 'b1', since: ago(2) }, run: null, automation: { level, person: 'olga', moves_per_hour: 20 } })) },
  }
}

/** As `fields` of the API. @param {Record<string, any>} whole @param {string} fields */
function pick(whole, fields) {
  const part = {}
  for (const [outer, inner] of fields.split(',').map((name) => name.split('.'))) {
    part[outer] = inner === undefined ? whole[outer] : { ...part[outer], [inner]: whole[outer]?.[inner] }
  }
  return part
}

/** @type {Record<string, any>} */
let answers = {}

/** @param {string} path @param {Record<string, string>} query */
function answerTo(path, query) {
  if (typeof answers[path] === 'function') return answers[path](query)
  const { fields, having } = query
  const name = path.slice('/v1/'.length)
  if (path === '/v1/vms' && query.host && answers[path].vms) return { ...answers[path], vms: answers[path].vms.filter((vm) => vm.host === query.host) }
  if (!fields || !answers[path][name]) return answers[path]
  const list = answers[path][name].filter((one) => !having || having.split(',').some((key) => one[key]?.length ?? one[key]))
  return { ...answers[path], [name]: list.map((one) => pick(one, fields)) }
}

const server = createServer(async (request, response) => {
  const url = new URL(request.url, 'http://localhost')
  const path = url.pathname.replace(/^\/$/, '/index.html')
  response.setHeader('Content-Security-Policy', "default-src 'self'")
  if (path === '/v1/events') return void response.writeHead(200).flushHeaders()
  if (path in answers) return void response.writeHead(answers[path].error ? 413 : 200).end(JSON.stringify(answerTo(path, Object.fromEntries(url.searchParams))))
  const file = await readFile(path === '/dygraph.min.js' ? DYGRAPHS : new URL(path.slice(1), FILES)).catch(() => null)
  response.writeHead(file ? 200 : 404, { 'Content-Type': TYPES[path.split('.').at(-1)] ?? '' }).end(file)
})
await new Promise((listens) => server.listen(0, '127.0.0.1', listens))

async function openConsole() {
  const page = await open(`http://127.0.0.1:${server.address().port}/`)
  await page.waitForSelector('.host')
  return page
}

async function openTable() {
  const page = await open(`http://127.0.0.1:${server.address().port}/#/vms`)
  await shows(page, '#found', '1 to 50 of 10,000 VMs')
  return page
}

/** @param {import('./browser.mjs').Page} page */
async function namesStayText(page) {
  const text = await page.textContent('body')
  say(text.includes(ODD_NAMES[0]) && !text.includes('\u202e') && !text.includes('\u001b') && await page.locator('img[src=x]').count() === 0, 'names stay text')
}

/** @param {import('./browser.mjs').Page} page @param {any} plan */
async function approvesWithTicket(page, plan) {
  Object.assign(plan, { state: 'PENDING_APPROVAL', gate: { message: '0 of 1 approvals', ticket: 'CHG[0-9]+' } })
  answers['/console/sign'] = answers[`/v1/plans/${plan.id}/approvals`] = {}
  await page.fill('input[name=ticket][required]', ' CHG7 ')
  const sent = page.waitForRequest((request) => request.url().endsWith('/console/sign'))
  await page.click('button.approve')
  say((await sent).postDataJSON().ticket === 'CHG7', 'an approval names its ticket')
  await looks(page, 'waiting plan')
}

/** In the page: do two corners of every link lie in the same shade of the ground? */
function cellsFit() {
  const svg = document.querySelector('.racks > svg')
  const inward = svg.getScreenCTM().inverse()
  return Math.abs(inward.a - 1) < 0.05 && [...document.querySelectorAll('.host')].every((link) => {
    const { left, top, right, bottom } = link.getBoundingClientRect()
    const corners = [new DOMPoint(left + 2, top + 2), new DOMPoint(right - 2, bottom - 2)].map((point) => point.matrixTransform(inward))
    return [...svg.querySelectorAll('.cells')].some((path) => corners.every((point) => path.isPointInFill(point)))
  })
}

/** @param {number} n hosts */
async function openSurvey(n) {
  const name = `${chosen('FOLDER')}/survey${n}`
  await writeFile(`${name}.json`, JSON.stringify(fleetOf(n)))
  const said = execFileSync(chosen('SKEIN'), ['survey', '--snapshot', `${name}.json`, '--page', `${name}.html`], { encoding: 'utf8' })
  say(said.includes('Hottest: hv2') && !said.includes('\u001b') && !said.includes('\u202e') && said.split('\n').length <= 15, 'the terminal gets a dozen harmless lines', said)
  return open(`file://${name}.html`)
}

await run({
  async small() {
    answers = await answersOf(3)
    const page = await openConsole()
    await namesStayText(page)
    await shows(page, '.night', /Last night.*1\.4 kWh0\.42 EUR.*hv2 97 °C.*hv3.*7 h.*too hot.*measured power.*missing for 60 min/)
    await looks(page, 'fleet of 3')
    await go(page, '#/history/168')
    await page.click('text=Compare hosts')
    await page.getByLabel('hv1').check()
    await page.getByLabel('hv3').check()
    await shows(page, 'main', /CPU temperature: peak of each hosthv1hv3.*Hosts in standby.*highest 2.*outside Skein.*1 failed/)
    await page.waitForSelector('skein-chart canvas')
    await looks(page, 'week')
    Object.assign(answers['/v1/hosts'].hosts[0].power, { last_wake_proof: ago(3), wake_seconds: 40 })
    await go(page, '#/work')
    await shows(page, '#power', /hv1.*checked by hv3.*woke on.*in 40 s.*hv2.*refuses the password.*not tested.*hv3.*none is monitored.*has not passed a wake test.*skein power enable/)
    await shows(page, 'main', /1 of 3 hosts updated.*hv2 has not come back.*Resume without hv2/)
    await looks(page, 'stopped roll')
    await go(page, '#/policies')
    await shows(page, 'main', /balance.*Automatic until revoked: up to 20 migrations.*spread.*Not automatic/)
    await go(page, '#/')
    await page.click('text=Show progress')
    await shows(page, '.steps', '40 % · 512 MiB left · about 4 s · comparing and sending the disks · expected downtime 60 ms, 300 ms at most')
    await shows(page, '.steps', 'carried out by OpenStack Nova')
    await shows(page, '.steps', 'Migration settings: zstd level 3, 4 connections.')
    await shows(page, '.steps .warning', 'Not encrypted')
    await shows(page, '.steps .warning', 'Skein copies about 2 GiB of disk data, then turns /images/a.qcow2 into a private copy that hv2 keeps for up to 30 days. The destination already has the other 2 GiB.')
    await shows(page, '.steps .warning', 'Skein copies 1 GiB of disk data, then deletes /images/b.raw on hv2. All is sent, because the destination has no copy.')
    await looks(page, 'running plan')
    const plan = Object.values(answers).find((one) => one.digest)
    await approvesWithTicket(page, plan)
    plan.body.steps[0].actions[1].to = 'hv1'
    await page.waitForSelector('#forged')
    say(await page.locator('main button').count() === 0, 'a plan that is not that of its digest cannot be signed')
    quiet(page)
    answers['/v1/plans'] = { error: { code: 'UNAVAILABLE', message: 'no planner' } }
    await go(page, '#/plans')
    await shows(page, 'main', 'Cannot load the plans. No planner')
    await page.close()
  },
  /** The values under the pointer, gaps, marks, zoom and ranges, and the charts of a zone and a VM. */
  async charts() {
    answers = await answersOf(3)
    const page = await openConsole()
    await go(page, '#/host/hv2')
    const chart = page.locator('figure', { hasText: 'CPU temperature' }).locator('canvas').last()
    await page.waitForSelector('#power')
    await page.locator('figure', { hasText: 'Memory in use' }).locator('skein-chart').hover({ position: { x: 385, y: 60 } })
    await shows(page, 'skein-chart p', 'mean 8 GiB')
    say(await page.locator('skein-chart p', { hasText: 'too hot' }).count() === 0, 'a temperature alarm is not marked on the memory chart')
    await chart.scrollIntoViewIfNeeded()
    const { x, y, width } = await chart.boundingBox()
    /** The axis takes about 70 pixels. @param {number} share of the period */
    const pointAt = (share) => page.mouse.move(x + 70 + share * (width - 75), y + 60)
    await pointAt(0.25)
    await shows(page, 'skein-chart p', 'no measurements')
    await pointAt(0.48)
    await shows(page, 'skein-chart p', /mean [\d.]+ °C · limit 90 °C.*hv2 is too hot/s)
    await namesStayText(page)
    await page.mouse.down()
    await pointAt(0.6)
    await page.mouse.up()
    await shows(page, '#period', 'in steps of 60 s')
    await page.click('#charts >> text=Year')
    await shows(page, '#charts', /in steps of 24 h.*highest 97 °C/)
    await page.click('#charts >> text=Week')
    await shows(page, '#period', 'in steps of 30 min')
    await looks(page, 'charts of a host')
    await page.click('#charts >> text=Zoom in')
    await page.click('#charts >> text=Later')
    await shows(page, '#charts button:disabled', 'Later')
    say(true, 'the charts do not page into the future')
    await page.click('#charts >> text=Week')
    await go(page, '#/history')
    await page.selectOption('[name=zone]', { index: 1 })
    await shows(page, 'main', /History of dc1.*Highest CPU temperature/)
    await looks(page, 'charts of a zone')
    await go(page, `#/vm/${answers['/v1/vms'].vms.at(-4).uuid}`)
    await shows(page, '#charts', /CPU contention.*Disk/)
    await looks(page, 'charts of a VM')
    quiet(page)
    await page.close()
  },
  /** Kept copies appear on the pages of their host and their VM, and a finished plan shows what they have saved. */
  async copies() {
    answers = await answersOf(3)
    const vm = Object.assign(answers['/v1/vms'].vms.at(-4), { state: 'running', local_disk_mib: 3072 })
    answers['/v1/leftovers'].kept_copies = [{ host: 'hv1', vm: vm.name, uuid: vm.uuid, disk: 'a.qcow2', path: '/images/a.kept', size_mib: 3072, since: ago(1), since_ms: 1 }]
    answers[`/v1/vms/${vm.uuid}/why`].destinations = ['hv1', 'hv2'].map((host, i) => ({ host, rank: i + 1, possible: true, action: 'migrate' }))
    const plan = Object.values(answers).find((one) => one.digest)
    plan.results = [{ action: 's1-0', state: 'SUCCEEDED', ended_at: ago(0), duration_ms: 9000, downtime_ms: 40, transferred_mib: 7, saved_mib: 2048 }]
    const page = await openConsole()
    await go(page, '#/host/hv1')
    await shows(page, '#copies', /a\.qcow2.*hv1.*3 GiB.*Delete/s)
    await go(page, `#/vm/${vm.uuid}`)
    await shows(page, 'main', /Migrate to hv1.*3 GiB.*Update.*Migrate to hv2.*none.*Prepare.*Kept copies.*a\.qcow2/s)
    await looks(page, 'kept copies')
    await go(page, `#/plan/${plan.id}`)
    await shows(page, '.steps', 'sent 7 MiB; 2 GiB was already there')
    quiet(page)
    await page.close()
  },
  /** Only a host that sleeps at night is offered a restore without its VMs. */
  async spare() {
    answers = await answersOf(3)
    const drain = { state: 'draining', vms: [], away: [], moving: 0, deadline: null, plans: [], blocked: [], person: 'olga', since: ago(1), reason: '' }
    answers['/v1/maintenance'].hosts = [{ ...drain, host: 'hv2' }, { ...drain, host: 'hv3' }]
    answers['/v1/power'].hosts[0].should_stay_empty = true
    const page = await openConsole()
    await go(page, '#/work')
    await shows(page, 'main', 'leave it empty for power saving')
    say(await page.getByText('leave it empty for power saving').count() === 1, 'one host can stay empty')
    say(await page.getByText('migrate its VMs back').count() === 2, 'both can get their VMs back')
    quiet(page)
    await page.close()
  },
  /** A hot and a dead host stand out in every colouring and size, and alarms come before policy output. */
  async trouble() {
    for (const n of [4, 30, 130]) {
      answers = await answersOf(n)
      const [, hot, dead] = answers['/v1/hosts'].hosts
      hot.temperature.cpu_celsius = 96
      hot.thermal = { state: 'overheating', reason: 'the CPU is at 96.0 °C, and its limit is 85.0 °C' }
      Object.assign(dead, { state: 'offline', alive: false })
      answers['/v1/plans'].plans.shift()
      answers['/v1/vms'].vms[0].hold_until = ago(-1)
      Object.assign(answers['/v1/status'], { in_flight: [], idle_reason: 'enforce_rules: no violations; thermal_relief: no host has capacity',
        policies: [{ refused: [{ vm: 'web15', message: 'no host has capacity' }] }],
        health: [{ code: 'SKEIN_HOST_SILENT', severity: 'error', message: 'hv3 is unreachable' }, { code: 'SKEIN_HOT_CPU', severity: 'warning', message: 'hv2: the CPU is too hot' }] })
      const page = await openConsole()
      await shows(page, '#state', /^\s*Error: hv3 is unreachable.*Warning: hv2/s)
      say(!await page.getByText('no violations').isVisible(), 'policy output is folded')
      for (const measure of ['cpu', 'memory', 'watts', 'heat']) {
        await go(page, `#/fleet/${measure}`)
        await page.waitForSelector(`a[href="#/fleet/${measure}"][aria-current]`)
        const colours = await page.evaluate(() => ['hv2', 'hv3'].map((name) => getComputedStyle(document.getElementById(`host-${name}`)).backgroundColor).join(' '))
        say(colours === 'rgb(179, 38, 30) rgb(22, 25, 28)', `${n} hosts by ${measure}: the hot and the dead host stand out`, colours)
        await shows(page, '#host-hv2', 'CPU 96 °C')
      }
      if (n === 4) say(await page.locator('.stays a').allTextContents().then(String) === 'build3,web15', 'a refused VM is flagged, and a held one is not')
      await go(page, '#/fleet/cpu')
      await looks(page, `trouble of ${n}`, n === 4)
      quiet(page)
      await page.close()
    }
  },
  /** The verdict, and the leader's next step in each stage of an incident. first_screen.mjs tests both with real agents. */
  async incidents() {
    answers = await answersOf(4)
    const { '/v1/status': status, '/v1/hosts': { hosts }, '/v1/vms': { vms } } = answers
    status.in_flight.push({ type: 'wake', vm: 'hv4', from: 'hv4', to: 'hv4' })
    const page = await openConsole()
    await shows(page, 'body', /from hv2 to hv1Waking: hv4\s+All is well.*1\.4 kWh saved last night/s)

    const cooling = { zone: 'dc1', vms: 10, minutes_left: 9.5, evacuation_minutes: 3.2 }
    hosts[1].thermal = { state: 'failing', air: 'hot' }
    const fates = vms.slice(10, 20).map(({ name, uuid }, i) => ({ name, uuid, fate: ['safe', 'stopped'][i] ?? 'exposed' }))
    answers['/v1/incidents'].cooling = { hosts: ['hv2'], powered_off: ['hv4'], vms: [...fates, { name: ODD_NAMES[0], uuid: 'u', fate: 'exposed' }] }
    status.health = [{ code: 'SKEIN_COOLING_FAILURE', severity: 'error', message: 'cooling failure', remedy: 'restore the cooling', cooling,
      next_step: { code: 'PLAN_APPROVED', message: 'Restore the cooling.', detail: 'Skein is moving VMs to cool hosts.', plan: 'p1' } }]
    await shows(page, '.incident', /Skein is moving.*limit9 min.*evacuate4 min9 VMs in hot air, 1 safe, 1 shut down.*Shut down by Skein: .*Powered off by Skein: hv4/)
    say(await page.locator('.night, .host, #state p').count() === 0, 'the panel replaces the rest')
    await namesStayText(page)
    status.health[0].next_step = { code: 'FROM_A_LATER_RELEASE', message: 'Check <b>this</b>.', detail: 'Policy mine: <img src=x>', policy: 'mine' }
    await shows(page, '.next', 'Check <b>this</b>.Policy mine: <img src=x>Show the policies')
    status.health[0].next_step.detail = 'to close it now, run: skein config set breaker.reset_at 2027-01-04T15:59:42Z'
    await shows(page, '.next', 'breaker.reset_at 2027-01-04T15:59:42Z')
    delete status.health[0].next_step
    await shows(page, '.next', 'restore the cooling')
    Object.assign(cooling, { vms: 0, unreachable_hosts: 2 })
    await shows(page, '.incident', /evacuateunknown/)
    status.health[0].acknowledged = { person: 'anna' }
    await shows(page, '.verdict', /No new alarms.*1 acknowledged/)
    await shows(page, '#host-hv2 .name', 'inlet 23 °C')

    Object.assign(hosts[2], { state: 'offline', alive: false })
    answers['/v1/incidents'].failed_hosts = [{ host: 'hv3', proven: true, last_seen_at: ago(0.1), vms: [{ ...vms[20], fate: 'to-restart' }, { ...vms[21], fate: 'safe' }] }]
    status.health = [{ code: 'SKEIN_VMS_DOWN', about: 'hv3', severity: 'error', message: 'a VM is down',
      next_step: { code: 'RESTART_WAITS', message: 'Check why web20 is not restarting.', detail: 'no host has capacity' } }]
    await shows(page, '.incident', /hv3 is down.*web20 is not restarting.no host has capacity.*1 VM down, 1 safe/)
    quiet(page)
    status.health = []
    await shows(page, 'h1', 'No alarms, but 1 host is not responding')
    answers['/v1/status'] = { error: { code: 'UNAVAILABLE', message: 'the agent is stopping' } }
    await shows(page, 'body', /out of date.*The state of the cluster is unknown/s)
    await page.close()
  },
  async large() {
    answers = await answersOf(1000)
    const page = await openConsole()
    say(await page.locator('.host').count() === 1000, 'every host is shown')
    await looks(page, 'fleet of 1000', false)
    await shows(page, 'main', /10,000 VMs.*Cannot move48 VMs/)
    await page.fill('#find', 'DB9996')
    await page.click('text=db9996 on hv1000')
    await shows(page, 'main', /db9996.*shop.*Why this VM is on hv1000/)
    await go(page, '#/')
    quiet(page)
    answers = await answersOf(30)
    answers['/v1/vms'] = { error: { code: 'LIMIT', message: 'ask on the host hv1' } }
    await page.reload()
    await shows(page, 'main', /30 hosts, 300 VMs.*ask on the host hv1/)
    await looks(page, 'fleet without names')
    await page.close()
  },
  /** The table of 10,000 VMs draws one page, and sorts, searches and selects among all of them. */
  async table() {
    answers = await answersOf(1000)
    const page = await openTable()
    say(await page.locator('tbody tr').count() === 50, 'one page of rows is drawn')
    await page.click('thead >> text=Host')
    await page.click('thead >> text=Host')
    await shows(page, 'tbody tr:first-child', /build9993.*hv1000/)
    await page.click('text=Next')
    await shows(page, '#found', '51 to 100 of 10,000 VMs')
    await page.fill('#search', 'MAIL hv99')
    await shows(page, '#found', 'of 22 VMs')
    await page.check('text=Select all 22')
    await page.fill('#search', '<img src=x')
    await shows(page, '#found', 'of 1 VM')
    await page.fill('#search', 'bold')
    await shows(page, '.selection', '22 VMs selected, 22 of them hidden by the search')
    await namesStayText(page)
    await page.fill('#search', '')
    await page.check('text=Select all 10000')
    await page.click('text=Apply')
    await shows(page, '#said', 'One signature covers at most 100 VMs')
    await looks(page, 'table of 10000')
    quiet(page)
    await page.close()
  },
  /** Each kind of failed VM gets the buttons that can help it, and a VM that would not restart is not called protected. */
  async failures() {
    answers = await answersOf(3)
    const states = [{ availability: 'down', waiting: 'it has crashed' }, { availability: 'panicked' }, { availability: 'io-error' },
      { availability: 'running', restartable: false, shortfall: { reason: 'no host has enough memory', remedy: 'add a host' } }]
    const vms = states.map((state, i) => ({ ...answers['/v1/vms'].vms[10 + i], protected: true, obstacle: null, ...state }))
    Object.assign(answers['/v1/ha'], { enabled: true, vms })
    answers['/console/sign'] = {}
    answers['/v1/status'].ha = { at_risk: 1 }
    answers['/v1/vms'].vms[13].protected = true
    const page = await openConsole()
    await go(page, '#/ha')
    await shows(page, 'main', /At risk1 VM.*3 failed VMs.*crashedRestartLeave down.*panicked.*memory\.Restart.*on its host\.Restart 2 VMsLeave 1 VM down.*enough memoryadd a host/)
    await namesStayText(page)
    await looks(page, 'failed vms')
    const sent = page.waitForRequest((request) => request.url().endsWith('/console/sign'))
    await page.click('text=Restart 2 VMs')
    say(String((await sent).postDataJSON().uuids) === `${vms[0].uuid},${vms[1].uuid}`, 'the crashed and the panicked VM are restarted')
    const down = Object.assign(answers['/v1/vms'].vms.at(-4), { state: 'stopped', availability: 'down' })
    await go(page, `#/vm/${down.uuid}`)
    await shows(page, 'main', 'Start this VM')
    await go(page, '#/vms')
    await page.fill('#search', 'at risk')
    await shows(page, '#found', '1 to 1 of 1 VM')
    quiet(page)
    await page.close()
  },
  async survey() {
    for (const n of [3, process.env.SHOTS || process.env.SKEIN_TEST_FORM === 'nightly' ? 300 : 30]) {
      const page = await openSurvey(n)
      await shows(page, 'body', /Hottest: hv2.*build3.*device/s)
      await namesStayText(page)
      await looks(page, `survey of ${n}`, n < 100)
      quiet(page)
      await page.close()
    }
  },
  /** Racks of all sizes, long names, hosts that are not up: each cell lies under its host's link, in every width. */
  async map() {
    answers = await answersOf(130)
    answers['/v1/hosts'].hosts.forEach((host, i) => Object.assign(host, {
      name: i < 60 ? host.name : `${i === 70 ? 'the-largest-' : ''}compute-node-${i}`, failure_domain: `dc1/${i < 64 ? `rack${i >> 3}` : i < 67 ? 'small' : 'large'}`,
      state: { 5: 'maintenance', 12: 'standby', 70: 'draining' }[i] ?? 'up', alive: i !== 20, vms: 10 + (i % 20) }))
    const page = await openConsole()
    for (const width of [400, 777, 1600]) {
      await page.setViewportSize({ width, height: 1000 })
      await page.waitForFunction(cellsFit)
    }
    say(true, 'each cell lies under its link')
    await shows(page, '.states', /draining the-largest-compute-node-70.*unreachable hv21/)
    await page.focus('#host-hv1')
    await page.keyboard.press('Tab')
    await shows(page, '#told', 'hv2: 82.6 °C, 11 VMs, 3 outgoing')
    await looks(page, 'map')
    await page.keyboard.press('Enter')
    await shows(page, 'main', /hv2.*10 VMs.*shop/)
    say(true, 'the keyboard finds a host, and opens it')
    quiet(page)
    await page.close()
  },
  /** In the processor's time of the page's own thread, which a busy machine changes little. Each update changes every host's tile. */
  async figures() {
    answers = await answersOf(1000)
    const page = await openConsole()
    const cdp = await page.context().newCDPSession(page)
    await cdp.send('Performance.enable', { timeDomain: 'threadTicks' })
    const worked = async () => 1000 * (await cdp.send('Performance.getMetrics')).metrics.find((one) => one.name === 'TaskDuration').value
    /** Until the next drawing is painted. @param {string} [hash] */
    const drawn = (hash) => page.evaluate((to) => new Promise((done) => {
      new PerformanceObserver((_, observer) => { observer.disconnect(); requestAnimationFrame(() => setTimeout(done)) }).observe({ type: 'measure' })
      if (to) location.hash = to
    }), hash)
    /** @param {string} what @param {(round: number) => Promise<unknown>} work */
    async function measure(what, work) {
      const all = []
      for (let round = 0; round < 9; round++) {
        const before = await worked()
        await work(round)
        all.push(Math.round(await worked() - before))
      }
      console.log(`# ${what}: median ${[...all].sort((a, b) => a - b)[4]} ms of ${all.join(' ')}`)
    }
    /** A move has ended, so that the page reads the VMs again, too. @param {number} round */
    async function update(round) {
      answers = await answersOf(1000, round + 1)
      answers['/v1/plans'].plans[0].succeeded = round + 1
      await drawn()
    }
    console.log(`# from the data to the first drawing, on the clock: ${Math.round(await page.evaluate(() => performance.getEntriesByName('draw')[0].duration))} ms`)
    answers['/v1/status'].in_flight = [] // so that it does not look meanwhile
    await drawn()
    await measure('to an empty page and back, so that all is made anew', () => drawn('#/host/none').then(() => drawn('#/')))
    await page.evaluate(() => scrollTo(0, (document.body.scrollHeight - innerHeight) / 2))
    await measure('another colouring, until it is painted', (round) => drawn(round % 2 ? '#/fleet/heat' : '#/fleet/cpu'))
    await measure('an update, with reading hosts and VMs', update)
    await go(page, '#/vms')
    await shows(page, '#found', '10,000 VMs')
    /** @param {string} selector @param {string} [text] is typed; without it, the element is clicked */
    const use = (selector, text) => page.evaluate(([where, value]) => new Promise((done) => {
      new PerformanceObserver((_, observer) => { observer.disconnect(); requestAnimationFrame(() => setTimeout(done)) }).observe({ type: 'measure' })
      const element = document.querySelector(where)
      if (value === undefined) element.click()
      else Object.assign(element, { value }).dispatchEvent(new Event('input'))
    }), [selector, text])
    await measure('the table of 10,000 VMs: sorting', (round) => use(`thead th:nth-child(${1 + (round % 6)}) button`))
    await measure('the table: selecting all', () => use('.toolbar [type=checkbox]'))
    await measure('the table: a key in the search', (round) => use('#search', 'web1 shop'.slice(0, round + 1)))
    say(true, 'measured')
  },
})
