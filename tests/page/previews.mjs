// The console beside a colleague who uses the command line, on the cluster of tests/e2e/console/45-previews.sh.
import { spawnSync } from 'node:child_process'
import { chosen, firstScreenHas, go, looks, open, run, say, shows } from './browser.mjs'

const uuid = (n) => `00000000-0000-4000-8000-00000000000${n}`

/** Runs skein, and returns all that it prints. */
function skein(key, ...words) {
  const { stdout, stderr, status } = spawnSync(chosen('SKEIN'), words, { encoding: 'utf8', env: { ...process.env, SKEIN_SOCKET: chosen('SOCKET'), SKEIN_KEY: key, TZ: 'Asia/Tokyo' } })
  if (status !== 0) throw new Error(`skein ${words.join(' ')}: ${stderr}`)
  return stdout + stderr
}
const colleague = (...words) => skein(chosen('COLLEAGUE_KEY'), ...words)
const admin = (...words) => skein(`${chosen('PEOPLE')}/admin.key`, ...words)
const api = (path) => JSON.parse(colleague('api', 'GET', path))
const policy = () => api('/v1/policies/thermal_relief')
const setting = (key) => api('/v1/config').settings.find((one) => one.key === key)?.value

const page = await open(chosen('ADMIN'))
const questions = []
let agrees = true
page.on('dialog', (dialog) => {
  questions.push(dialog.message())
  void (agrees ? dialog.accept() : dialog.dismiss())
})
let signatures = 0
page.on('request', (request) => { signatures += request.url().endsWith('/console/sign') })

/** Keeps the page's last request for a preview in globalThis.asked. Firefox's driver does not report the bodies of requests. */
const recordPreviews = () => page.evaluate(() => {
  const send = fetch
  globalThis.fetch = (path, options) => {
    if (path === '/v1/commands/check') globalThis.asked = JSON.parse(options.body)
    return send(path, options)
  }
})

const button = (name, within = page.locator('main')) => within.getByRole('button', { name, exact: true })
const level = (mode, within = page) => button(mode, within.getByRole('group', { name: 'State of thermal_relief' }))

/** Waits for the console's message, and closes it. */
async function hears(message) {
  await page.locator('#said p').filter({ hasNotText: /^(Signing|Waiting)/ }).waitFor()
  const said = await page.innerText('#said')
  if (!said.match(message)) throw new Error(`the console says: ${said}`)
  await button('Close', page.locator('#said')).click()
}

/** Clicks, and returns the number of signatures. */
async function act(what, message = 'accepted') {
  const before = signatures
  await what.click()
  await hears(message)
  return signatures - before
}

/** Clicks, declines the question, and returns it. */
async function decline(what) {
  agrees = false
  const made = await act(what, 'Nothing was signed')
  agrees = true
  return made === 0 ? questions.at(-1) : 'it was signed'
}

await run({
  async visits() {
    await page.waitForSelector('.host')
    const files = () => performance.getEntriesByType('resource').filter((one) => !/\/(v1|console)\//.test(one.name))
    const requests = await page.evaluate(() => new Set(performance.getEntriesByType('resource').map((one) => one.name)).size + 2) // the page and its event stream
    say(requests <= 14, `the first page takes ${requests} requests`)
    await page.reload()
    await page.waitForSelector('.host')
    const sizes = await page.evaluate(`(${files})().map((one) => one.transferSize)`)
    const status = await page.evaluate(async () => (await fetch('/main.js', { headers: { 'If-None-Match': (await fetch('/main.js')).headers.get('ETag') } })).status)
    say(status === 304, 'an unchanged file is not sent again')
    if (process.env.FIREFOX) return // it reports the size of the cached file, also after status 304
    say(sizes.length > 1 && sizes.every((size) => size < 1000), 'a second visit transfers no file', sizes.join())
  },
  async policy() {
    admin('policy', 'auto', '--moves-per-hour', '3', '--hosts', 'hv1,hv2', '--windows', '22:00-06:00', 'thermal_relief')
    const { limits, active } = policy()
    colleague('policy', 'shadow', '--param', 'limit=60', 'thermal_relief')
    await go(page, '#/policies')
    await shows(page, 'main', /up to 3 migrations per hour, only on hv1, hv2, only during 22:00-06:00.*In shadow/s)
    for (const mode of ['manual', 'shadow', 'auto']) {
      say(await act(level(mode)) === 1 && policy().mode === mode, `one signature sets the level ${mode}`)
      if (mode === 'shadow') await shows(page, 'main [data-code=shadow]', /\w/)
    }
    say(policy().active.digest === active.digest, 'a colleague’s trial does not become active')
    say(JSON.stringify(policy().limits) === JSON.stringify(limits), 'the limits survive the level manual', JSON.stringify(policy().limits))
    say(/which bert has put into shadow mode/.test(await decline(button('Activate the shadow version'))), 'activating the trial names its author')

    await go(page, '#/policy/thermal_relief')
    await page.click('.parameters summary')
    await page.fill('[name=limit]', '70')
    const made = await act(button('Save the parameters'), /accepted.*Set its parameter limit to 70/)
    say(made === 1 && policy().automation.level === 'auto' && policy().active.params.limit === 70, 'one signature changes a parameter, and the policy stays automatic')
    admin('policy', 'manual', 'thermal_relief')
    admin('policy', 'auto', 'thermal_relief')
    say(JSON.stringify(policy().limits) === JSON.stringify(limits), 'the command line keeps the limits too', JSON.stringify(policy().limits))
  },
  async settings() {
    await go(page, '#/settings')
    const [links, mail] = [page.locator('[name="notices.console"]'), page.locator('[name="notices.smtp"]')]
    await links.fill('https://a.example.org')
    await act(button('Save'))
    colleague('config', 'set', 'notices.console', 'https://b.example.org')
    colleague('config', 'set', 'limits.total', '7')
    await shows(page, 'main tr', /limits\.total7/)
    await mail.fill('smtp://127.0.0.1:9')
    await act(button('Save'))
    say(setting('notices.console') === 'https://b.example.org', 'saving one field keeps a colleague’s change of another')
    await links.fill('https://c.example.org')
    const warning = /this replaces the value of notices\.console, which bert set/
    say(warning.test(await decline(button('Save'))), 'the console asks before it replaces a colleague’s value')
    say(warning.test(admin('config', 'set', 'notices.console', 'https://c.example.org')), 'the command line gives the same warning')
  },
  async why() {
    colleague('vm', 'hold', '--for', '1h', '--reason', 'measuring', 'web2')
    admin('host', 'cordon', 'hv1')
    await go(page, `#/vm/${uuid(3)}`)
    await shows(page, '#reasons', /It can run on hv[24].*hv[24].*It is held \(bert\).*measuring/s)
    await shows(page, 'main tr', /hv1.*cordoned/)
    const { reasons, destinations, command } = api(`/v1/vms/${uuid(3)}/why`)
    const cli = JSON.parse(colleague('why', '-o', 'json', 'web2'))
    // The load changes between two questions, and may swap two equal hosts. Each client shows times in its own way.
    const steady = (lines) => lines.map((line) => line.replace(/, which has .*|until .*(?=: measuring)/, '').replace(/hv[24]/g, 'hv')).join('\n')
    const expected = steady(reasons.map((one) => one.message))
    say(reasons.map((one) => one.code).join() === 'host,destinations,held' && command === 'skein vm release web2', 'the API explains a held VM', expected)
    say(steady(cli.reasons) === expected && cli.command === command, 'the command line gives the same reasons', steady(cli.reasons))
    say(steady(await page.locator('#reasons span').allInnerTexts()) === expected, 'and so does the page', await page.innerText('#reasons'))
    const verdicts = (list) => list.map(({ host, rank, possible }) => `${host} ${rank !== null} ${possible}`).sort().join()
    const truth = 'hv1 false false,hv2 true true,hv4 true true'
    say(verdicts(destinations) === truth && verdicts(cli.destinations) === truth, 'both refuse only the cordoned host', verdicts(destinations))
    say((await page.locator('button.migrate').allInnerTexts()).sort().join() === 'Migrate to hv2,Migrate to hv4', 'and the page offers the others')
    say(colleague('why', 'web2', 'hv1').includes(`Not to hv1: ${destinations.at(-1).message}`), 'one destination is explained with the same message')
    admin('host', 'uncordon', 'hv1')
    colleague('vm', 'release', 'web2')
  },
  async whyHost() {
    admin('host', 'cordon', '--reason', 'new fan', 'hv3')
    await go(page, '#/host/hv3')
    await shows(page, '#reasons', /admin set hv3 to cordoned at .*new fan/)
    const { reasons, command } = api('/v1/why?about=hv3')
    const cli = JSON.parse(colleague('why', '-o', 'json', 'hv3'))
    const steady = (lines) => lines.map((line) => line.replace(/ at .*(?=: new fan)|(?<=VMs?): .*/, '')).join('\n')
    const truth = 'admin set hv3 to cordoned: new fan\nhv3 (cordoned) runs 1 VM'
    say(steady(reasons.map((one) => one.message)) === truth && command === 'skein restore hv3', 'the API explains a cordoned host', JSON.stringify(reasons))
    say(steady(cli.reasons) === truth && cli.command === command, 'the command line gives the same reasons', steady(cli.reasons))
    say(steady(await page.locator('#reasons span').allInnerTexts()) === truth, 'and so does the page', await page.innerText('#reasons'))
    admin('host', 'uncordon', 'hv3')
  },
  async localDisk() {
    await go(page, `#/vm/${uuid(2)}`)
    await shows(page, '#reasons [data-code=local-disk]', 'not set, so no drain moves it')
    say(colleague('why', 'web1', 'hv3').includes('skein migrate --copy-storage web1 hv3'), 'the advice names the host that the user has asked about')
    await button('Migrate to hv1').click()
    await shows(page, '#life .badge', 'pending approval')
    say(await button('Approve').isDisabled() && /another user must approve/.test(await page.innerText('#sign')), 'the requester is told that another user must approve')
    await shows(page, 'main', 'local disks are copied') // simulated hosts report no files
    colleague('plan', 'approve', '--yes', '--wait', api('/v1/plans').plans[0].id)
    say(api('/v1/vms').vms.find((vm) => vm.name === 'web1').host === 'hv1', 'a VM migrates with its local disk')
  },
  async holds() {
    await recordPreviews()
    colleague('vm', 'hold', '--for', '24h', '--reason', 'benchmark', 'db1')
    admin('host', 'cordon', 'hv3')
    await go(page, `#/vm/${uuid(0)}`)
    await shows(page, 'main tr', /hv3.*cordoned/)
    say(await button('Migrate to hv3 anyway').count() === 0, 'a hold does not hide a host’s own obstacle')
    say(/replaces the hold of db1 .*which bert set .*benchmark/.test(await decline(button('Hold'))), 'the console asks before it replaces a colleague’s hold')
    say(api('/v1/holds').holds[0].person === 'bert', 'and the hold stays')
    const asked = await page.evaluate(() => globalThis.asked)
    const { command, ...fromCli } = JSON.parse(admin('vm', 'hold', '--dry-run', '--for', `${asked.command.seconds}s`, '-o', 'json', 'db1').replace(/^warning: .*/m, '')).previews[0]
    const fromApi = JSON.parse(admin('api', 'POST', '/v1/commands/check', JSON.stringify({ command, user: asked.user })))
    const listed = (text) => text.split('\n').filter((line) => line.startsWith('  - ')).map((line) => line.slice(4)).join('|')
    const effects = fromApi.effects.map((one) => one.message).join('|')
    say(/^Hold db1 for /.test(effects) && JSON.stringify(fromCli) === JSON.stringify(fromApi), 'the command line has the preview of the API', JSON.stringify(fromCli))
    say(listed(admin('vm', 'hold', '--dry-run', '--for', `${command.seconds}s`, 'db1')) === effects, 'and prints its effects', effects)
    say(listed(questions.at(-1)) === effects, 'and so does the page', questions.at(-1))
    admin('host', 'uncordon', 'hv3')
  },
  async tags() {
    await go(page, '#/vms')
    await page.fill('#search', 'shard=1')
    await page.check('text=Select all 2')
    await page.selectOption('.selection select[name=action]', 'tag')
    await page.fill('.selection [name=tag]', 'role=db, env = prod')
    await act(button('Apply'))
    const names = (...options) => colleague('vm', 'list', '-o', 'name', ...options).trim().split('\n').join()
    say(names('--tag', 'shard=1') === 'db1,web2' && names('--tag', 'role=db', '--tag', 'env=prod') === 'db1,web2', 'the console selects and tags as the command line does')
    await go(page, '#/ha')
    await page.fill('[name=tags]', 'tier=glod')
    say(/no VM has the tag tier=glod/.test(await decline(button('Enable high availability'))), 'a selector without a match is a warning')
  },
  async bulk() {
    const hostOf = (name) => api('/v1/vms').vms.find((vm) => vm.name === name).host
    const before = ['db2', 'web2'].map(hostOf)
    await go(page, '#/vms')
    await button('Clear').click()
    await page.fill('#search', '')
    for (const name of ['db2', 'web2']) await page.getByLabel(`Select ${name}`).check()
    await page.selectOption('.selection select[name=action]', 'move')
    const signed = signatures
    await button('Apply').click()
    await shows(page, '#impact', /the plan migrates (db2, web2|web2, db2)/)
    say(signatures === signed + 1, 'one signature requests one plan for two VMs')
    say(api('/v1/reservations').reservations.every((one) => one.plan), 'and only that plan reserves capacity')
    colleague('plan', 'approve', '--yes', '--wait', api('/v1/plans').plans[0].id)
    say(hostOf('db2') !== before[0] && hostOf('web2') !== before[1], 'both VMs have left their hosts')

    const held = () => api('/v1/holds').holds.filter((hold) => hold.person === 'admin').map((hold) => hold.vm).join()
    await go(page, '#/vms')
    for (const [action, result] of [['hold', 'db2,web2'], ['release', '']]) {
      for (const name of ['db2', 'web2']) await page.getByLabel(`Select ${name}`).check()
      await page.selectOption('.selection select[name=action]', action)
      say(await act(button('Apply')) === 1 && held() === result, `one signature applies "${action}" to two VMs`, held())
    }
  },
  async month() {
    await go(page, '#/history')
    await page.click('text=Monthly report')
    await shows(page, 'main', /Monthly report.*Summary.*Migrations and commands.*web1/s)
    await looks(page, 'monthly report')
    await page.selectOption('[name=month]', { index: 2 })
    await shows(page, 'main', /Nothing was recorded in this period.*There are no records/s)
    say(true, 'an earlier month has none of this month’s records')
  },
  async saving() {
    await go(page, '#/work')
    await act(button('Pause power saving'))
    await shows(page, '#pause', 'Paused until')
    say(setting('power.paused_until').endsWith('T23:00:00Z'), 'power saving is paused until 08:00 in the browser’s zone')
    await page.click('text=Start a rolling update')
    await looks(page, 'operations')
    colleague('rule', 'add', '--type', 'keep', '--vms', 'pinned', 'anchor')
    agrees = false
    await page.fill('[name=program]', 'patch')
    await button('Start the rolling update').click()
    await hears('Nothing was signed')
    agrees = true
    say(/cannot be drained: VM .*Start anyway/s.test(questions.at(-1)), 'a rolling update first asks about a host that cannot be drained')
    colleague('rule', 'remove', 'anchor')
    await act(button('Resume power saving'))
    await button('Pause power saving').waitFor()

    await button('Freeze').dblclick()
    await hears('accepted')
    say(api('/v1/freezes').freezes.length === 1, 'a double click makes one freeze')
    admin('unfreeze')
    say(/^\d{4}-\S+\+09:00 +freeze/m.test(colleague('history')), 'the history shows local times')
  },
  async plan() {
    colleague('rule', 'add', '--type', 'keep', '--vms', 'pinned', 'stay')
    await go(page, '#/drain/hv4')
    await shows(page, '#preview', 'These VMs are shut off, and stay on the host: spare')
    colleague('drain', '--fallback', 'shutdown', 'hv4')
    await shows(page, '#life .badge', 'pending approval')
    const { id } = api('/v1/plans').plans.find((one) => one.state === 'PENDING_APPROVAL')
    await go(page, `#/plan/${id}`)
    const [{ message }] = api(`/v1/plans/${id}`).impact.warnings
    await shows(page, `#page-plan-${id} #sign .warning`, message)
    say(message === 'the plan shuts down pinned' && colleague('plan', 'show', id).includes(`warning: ${message}`), 'all three say what the plan stops')
    await firstScreenHas(page, 'a plan that stops a VM', ['#impact'])

    const before = signatures
    await page.fill('[name=reason]', 'no, backup running')
    for (const name of ['reason', 'ticket']) await page.press(`#sign [name=${name}]`, 'Enter')
    await button('Reject').press('Enter')
    await hears('accepted')
    const { state, approvals } = api(`/v1/plans/${id}`)
    say(signatures === before + 1 && state === 'REJECTED' && approvals[0].reason === 'no, backup running', 'Enter approves nothing, and a rejection has its reason')
    say(/hv4 is still being drained/.test(questions.at(-1)), 'the console says that the drain goes on')
    colleague('restore', '--no-return', 'hv4')
  },
  async viewer() {
    const viewer = await open(chosen('VIEWER'))
    await shows(viewer, '#role', 'As a viewer')
    await go(viewer, '#/policies')
    say(await level('off', viewer).isDisabled() && /requires the operator/.test(await level('off', viewer).getAttribute('title')), 'a viewer’s controls are disabled, with the reason')
    await viewer.close()
  },
  async users() {
    await go(page, '#/settings')
    const row = page.locator('main tr').filter({ has: page.locator('form[data-key^="user bert"]') })
    await row.getByLabel('admin').uncheck()
    await row.getByLabel('viewer').check()
    say(/take over the hold db1 of bert/.test(await decline(button('Save the roles', row))), 'the console says what a change of roles affects', questions.at(-1))
    await button('Save the roles', row).click()
    await hears('in effect')
    say(api('/v1/holds').holds.some((one) => one.person === 'admin' && one.reason === 'benchmark'), 'the admin takes the hold over, with its reason')
  },
  async signOut() {
    await button('Sign out', page.locator('header')).click()
    await shows(page, 'main', 'you have signed out')
    say(true, 'the user signs out')
  },
})
