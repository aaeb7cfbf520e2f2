// Asks the command line, the API and the page the same questions, on the cluster of tests/e2e/console/47-answers.sh.
// The simulator says what has really happened.
import { execFileSync, spawnSync } from 'node:child_process'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { chosen, go, looks, open, run, say, shows } from './browser.mjs'

const HOUR = 3_600_000
const UTC_TIME = /\d{4}-\d\d-\d\dT[\d:]{8}Z/

/** Runs skein as the admin, in the browser's time zone, and returns all that it prints. */
function skein(...words) {
  const env = { ...process.env, SKEIN_SOCKET: chosen('SOCKET'), SKEIN_KEY: `${chosen('PEOPLE')}/admin.key`, TZ: 'Asia/Tokyo' }
  const { stdout, stderr, status } = spawnSync(chosen('SKEIN'), words, { encoding: 'utf8', env })
  if (status !== 0) throw new Error(`skein ${words.join(' ')}: ${stderr}`)
  return stdout + stderr
}
const api = (path) => JSON.parse(skein('api', 'GET', path))
const vmOf = (name) => api('/v1/vms').vms.find((vm) => vm.name === name)
const sim = (...words) => execFileSync('bash', ['-c', 'sim "$@"', '-', ...words], { encoding: 'utf8' })
const world = () => JSON.parse(sim('ctl', 'status', '-o', 'json'))
/** The host on which the simulator runs the VM, or null. */
const hostOf = (name) => world().guests.find((guest) => guest.name === name).host ?? null

/** Returns the first true result. The leader may change in between. */
async function until(what, look) {
  let failure = ''
  for (const end = Date.now() + 120_000; Date.now() < end; await sleep(500)) {
    try {
      const result = look()
      if (result) return result
    } catch (error) { failure = error.message }
  }
  throw new Error(`timed out until ${what} ${failure}`)
}

/** An agent's sentence as the command line prints it. */
const printed = (text) => text.replace(UTC_TIME, (at) => new Date(Date.parse(at) + 9 * HOUR).toISOString().replace('.000Z', '+09:00'))
/** The same as a pattern for the page, which omits the date of today. */
const displayed = (text) => new RegExp(text.replace(UTC_TIME, (at) => `.*${printed(at).slice(11, 16)}`))

const page = await open(chosen('ADMIN'))
const questions = []
let agrees = true
page.on('dialog', (dialog) => {
  questions.push(dialog.message())
  void (agrees ? dialog.accept() : dialog.dismiss())
})
const button = (name, within = page.locator('main')) => within.getByRole('button', { name, exact: true })
const row = (text) => page.locator('main tr').filter({ hasText: text })

/** Clicks, and returns the console's message. */
async function act(what) {
  await what.click()
  await page.locator('#said p').filter({ hasNotText: /^(Signing|Waiting)/ }).waitFor()
  const said = await page.innerText('#said')
  await button('Close', page.locator('#said')).click()
  return said
}

async function approve() {
  await shows(page, '#life .badge', 'pending approval')
  await button('Approve').click()
}

async function openVm(name) {
  const { uuid } = vmOf(name)
  await go(page, `#/vm/${uuid}`)
  await page.waitForSelector(`#page-vm-${uuid} #reasons`)
  return uuid
}

/** "fate: names" for each fate, in a fixed order. */
const fatesOf = (vms) => [...new Set(vms.map((vm) => vm.fate))].sort().map((fate) => `${fate}: ${vms.filter((vm) => vm.fate === fate).map((vm) => vm.name).sort()}`).join('; ')

/** The API must give these fates, the command line its summary, and the page's panel these lines. */
async function compareIncident(what, { read, subject, fates, panel, lines }) {
  const { summary, vms } = await until(`the API has ${fates}`, () => { const one = read(api('/v1/incidents')); return one && fatesOf(one.vms) === fates && one })
  const cli = skein('why', subject)
  say(cli.includes(summary) && vms.every((vm) => summary.includes(vm.name)), `${what}: the command line names the API’s VMs and fates`, cli)
  await go(page, '#/')
  for (const line of lines) await shows(page, `${panel} :is(h2, p)`, new RegExp(`^${line}$`))
  say(true, `${what}: and so does the page`)
}

await run({
  /** office_hours has stopped dev1 and dev2. */
  async stopped() {
    const { desired: { next } } = await until('dev1 has a start time', () => { const vm = vmOf('dev1'); return vm.state === 'stopped' && vm.desired.starts_at && vm })
    await until('dev2 has one too', () => vmOf('dev2').state === 'stopped' && vmOf('dev2').desired.starts_at)
    say(hostOf('dev1') === null && next.code === 'starts-later' && /^starts at .*:45:00Z$/.test(next.message), 'the API says when a stopped VM starts', next.message)
    say(skein('vm', 'list', '--name', 'dev1').includes(printed(next.message)), 'so does the VM list, in local time', skein('vm', 'list'))
    say(skein('drain', '--dry-run', 'hv2').includes(`dev1 stays on hv2\n    it ${printed(next.message)}`), 'and the preview of a drain', skein('drain', '--dry-run', 'hv2'))
    await shows(page, '#host-hv2 .due', displayed(`dev1 is stopped, and ${next.message}`))
    await looks(page, 'fleet with stopped VMs')
    await go(page, '#/vms')
    await row('dev1').filter({ hasText: displayed(next.message) }).waitFor()
    await go(page, '#/drain/hv2')
    await shows(page, '#preview .starts li', displayed(`dev., dev.: ${next.message}`))
    say(true, 'and the tile, the table and the drain’s page')
  },
  async started() {
    await openVm('dev1')
    await page.selectOption('[name=run_for]', '14400')
    await looks(page, 'start of a VM')
    await page.locator('button.migrate').first().click()
    await shows(page, '#impact [data-code=runs-until]', 'dev1 runs for at least 4 h')
    await approve()
    const { desired } = await until('dev1 runs', () => vmOf('dev1').desired.runs_until && vmOf('dev1'))
    say(hostOf('dev1') !== null && Math.abs(Date.parse(desired.runs_until) - Date.now() - 4 * HOUR) < HOUR / 10, 'the console starts a VM for four hours', desired.runs_until)
    say(skein('vm', 'list', '--name', 'dev1').includes(printed(desired.next.message)), 'and the list says until when')

    const said = skein('vm', 'start', '--yes', '--wait', 'dev2')
    say(/note: dev2 runs until (the next stop by policy office_hours|\S+\+09:00)\n/.test(said), 'skein vm start says until when the VM runs', said)
    const { message } = await until('dev2 has a stop time', () => vmOf('dev2').desired.stops_at && vmOf('dev2').desired.next)
    await go(page, '#/vms')
    await row('dev2').filter({ hasText: displayed(message) }).waitFor()
    say(hostOf('dev2') !== null, 'which is its next closing time', message)
  },
  async selectors() {
    const fleet = JSON.parse(readFileSync(`${chosen('SIM_FOLDER')}/fleet`, 'utf8')).vms
    await go(page, '#/vms')
    for (const selector of ['shard=1', 'shard=1,tier=gold', 'shard=12', 'tier=Gold']) {
      const truth = fleet.filter((vm) => selector.split(',').every((tag) => vm.tags[tag.split('=')[0]] === tag.split('=')[1])).map((vm) => vm.name).sort().join()
      const answer = page.waitForResponse((response) => response.url().endsWith(`selection?tags=${encodeURIComponent(selector)}`))
      await page.fill('#search', selector.replace(',', ' '))
      await answer
      await shows(page, '#found', truth ? `of ${truth.split(',').length} VM` : 'No VM matches')
      const answers = [api(`/v1/selection?tags=${selector}`).vms.map((vm) => vm.name), skein('vm', 'list', '-o', 'name', '--tag', selector).split('\n').filter(Boolean),
        await page.locator('main tbody th a').allInnerTexts()].map((names) => names.sort().join())
      say(answers.every((names) => names === truth), `all three select "${truth}" for ${selector}`, answers.join(' | '))
    }
    await page.fill('#search', '')
  },
  /** A hold must not hide that no other host has the memory. */
  async destinations() {
    skein('vm', 'hold', '--for', '1h', 'batch1')
    for (const [name, possible] of [['batch1', ''], ['app', 'hv1,hv3,hv4,hv5,hv6']]) {
      const uuid = await openVm(name)
      const { reasons, destinations } = api(`/v1/vms/${uuid}/why`)
      const cli = JSON.parse(skein('why', '-o', 'json', name))
      const shown = (await page.locator('button.migrate').allInnerTexts()).map((label) => label.split(' ')[2])
      const offered = [destinations, cli.destinations].map((list) => list.filter((to) => to.possible).map((to) => to.host)).concat([shown]).map((hosts) => hosts.sort().join())
      say(offered.every((hosts) => hosts === possible), `all three offer "${possible}" for ${name}`, offered.join(' | '))
      const places = [reasons[0].message, cli.reasons[0], await page.innerText('#reasons [data-code=host]')]
      say(places.every((text) => text.includes(`is on ${hostOf(name)}`)), 'and name the host that runs it', places.join(' | '))
      for (const { host, code, message } of destinations.filter((to) => !to.possible)) {
        say(code === 'MEMORY' && skein('why', name, host).includes(message) && (await row(host).first().innerText()).includes(message), `and what ${host} lacks`, message)
      }
    }
    await button('Migrate to hv1').click()
    await approve()
    await shows(page, '#life .badge', 'succeeded')
    say(hostOf('app') === 'hv1', 'an offered host takes the VM')
    skein('vm', 'release', 'batch1')
  },
  async policy() {
    const compare = async (code, pattern) => {
      await go(page, '#/policies')
      const { message } = await until(`the activity is ${pattern}`, () => { const { activity } = api('/v1/policies/thermal_relief'); return activity.code === code && pattern.test(activity.message) && activity })
      const steady = message.replace(/[:;(].*/, '') // the rest has measurements
      await shows(page, `section:has([aria-label="State of thermal_relief"]) [data-code=${code}]`, steady)
      say(skein('policy', 'show', 'thermal_relief').includes(steady), `all three say "${steady}"`, skein('policy', 'show', 'thermal_relief'))
    }
    skein('policy', 'off', '--yes', 'thermal_relief')
    await compare('off', /switched off by admin/)
    skein('policy', 'shadow', 'thermal_relief')
    sim('ctl', 'heat', 'hv6', '95')
    await compare('shadow', /would move 1 VM/)
    say(hostOf('web2') === 'hv6', 'and the VM stays')
    sim('ctl', 'heat', 'hv6', 'auto')
  },
  /** The policy is in shadow mode. */
  async operator() {
    const other = await open(chosen('OPERATOR'))
    await other.waitForSelector('#nav a')
    await go(other, '#/policies')
    await shows(other, '#levels', 'Your role cannot switch a policy on, or take it out of shadow mode. Ask an approver or an admin.')
    const level = (mode) => button(mode, other.getByRole('group', { name: 'State of thermal_relief' }))
    const reasons = [await level('manual').getAttribute('title'), await level('auto').getAttribute('title')].join(' ')
    say(await level('manual').isDisabled() && await level('auto').isDisabled() && /approver or admin role.*the admin role/.test(reasons), 'an operator sees who can end shadow mode', reasons)
    await go(other, '#/policy/thermal_relief')
    await other.click('.parameters summary')
    await other.fill('[name=limit]', '84')
    await button('Save the parameters', other).click()
    await shows(other, '#said', 'accepted')
    say(api('/v1/policies/thermal_relief').shadow.params.limit === 84, 'and can try a parameter there')

    await go(other, `#/vm/${vmOf('mail').uuid}`)
    await button('Migrate to hv1', other).click()
    await button('Withdraw', other).click()
    await shows(other, '#life .badge', 'cancelled')
    say(hostOf('mail') === 'hv3', 'and can withdraw a plan')
    await other.close()
  },
  /** The agent judges what is typed, and what has changed since a plan was made. */
  async mistakes() {
    await go(page, '#/settings')
    for (const address of ['https://', 'https://skein.example.org:99999']) {
      await page.fill('[name="notices.console"]', address)
      const said = await act(button('Save'))
      say(said.includes('notices.console') && !api('/v1/config').settings.some((one) => one.value === address), `the address ${address} is refused`, said)
    }
    await go(page, '#/policy/office_hours')
    await page.fill('[name=zone]', 'Berlin')
    const said = await act(button('Save the parameters'))
    say(/zone.*Berlin/.test(said) && api('/v1/policies/office_hours').active.params?.zone !== 'Berlin', 'and so is an unknown time zone', said)

    const id = skein('migrate', 'dev2', hostOf('dev2') === 'hv1' ? 'hv2' : 'hv1').match(/^[0-9a-f]{12}$/m)[0]
    sim('ctl', 'vm', hostOf('dev2'), 'shutdown', vmOf('dev2').uuid)
    await go(page, `#/plan/${id}`)
    const warning = 'shut off since the plan was made: dev2'
    await shows(page, '#impact', warning)
    say(skein('plan', 'show', id).includes(warning), 'a plan warns of a VM that has been shut off')
    await act(button('Reject'))
    await shows(page, '#life .badge', 'rejected')
    say(await page.locator('main .badge.severe').count() === 0 && /^rejected.*ended as REJECTED by admin/.test(await page.innerText('.work-progress')), 'a rejection is no failure, and names its author')
  },
  /** A blocked drain gets another fallback on its page. */
  async plan() {
    skein('rule', 'add', '--type', 'keep', '--vms', 'pinned', 'stay')
    const before = world().guests.filter((guest) => guest.host === 'hv3').map((guest) => guest.name)
    skein('drain', '--yes', 'hv3')
    await go(page, '#/drain/hv3')
    await page.selectOption('[data-key="fallback hv3"] select', 'restart')
    await act(button('Change the drain'))
    await shows(page, '#impact', 'the plan shuts down pinned')
    const { id, impact } = api(`/v1/plans/${api('/v1/plans').plans.find((plan) => plan.state === 'PENDING_APPROVAL').id}`)
    const [cli, shown] = [skein('plan', 'show', id), await page.innerText(`#plan-${id}`)]
    say(impact.stopped_vms === 1 && cli.includes('warning: the plan shuts down pinned') && /Stops\s+1 VM/i.test(shown), 'all three say what the plan stops', cli + shown)
    say(cli.includes(`${impact.actions} actions in ${impact.steps} step`) && shown.includes(`${impact.actions} in ${impact.steps} step`), 'and count the same actions and steps', cli + shown)
    await approve()
    await shows(page, 'main', 'hv3 is drained')
    const moved = before.filter((name) => hostOf(name) !== null && hostOf(name) !== 'hv3')
    const [migrates] = impact.effects.map((effect) => effect.message)
    say(hostOf('pinned') === null && impact.actions === before.length && moved.every((name) => migrates.includes(name)), 'the hosts have done just that', migrates)
    await shows(page, '.starts', 'pinned: starts when hv3 is restored')
    say(skein('drain', '--list').includes('it starts when hv3 is restored'), 'the drain says when the VM starts again', skein('drain', '--list'))
    skein('restore', '--no-return', '--yes', '--wait', 'hv3')
    await until('it runs again', () => hostOf('pinned') === 'hv3')
    skein('rule', 'remove', 'stay')
  },
  /** The script of hv6 waits while the file exists. */
  async update() {
    const gate = `${chosen('SIM_FOLDER')}/updating`
    writeFileSync(gate, '')
    await go(page, '#/work')
    await page.click('text=Start a rolling update …')
    await page.fill('[name=program]', 'patch')
    for (const host of ['hv1', 'hv2', 'hv3', 'hv4', 'hv5']) await page.locator(`[name=hosts][value=${host}]`).uncheck()
    await act(button('Start the rolling update'))
    await shows(page, 'main tr', /hv6working/)
    const refusal = await act(button('Restore the host and migrate its VMs back'))
    say(/update/.test(refusal) && !/accepted/.test(refusal) && api('/v1/roll').roll.state === 'running', 'a host is not restored while its script runs', refusal)
    await act(button('Cancel'))
    await shows(page, 'main', '0 of 1 host updated')
    say(api('/v1/roll').roll.hosts[0].stage !== 'done' && /hv6 +working/.test(skein('roll', 'show')), 'all three count no host as updated before its script has ended')
    rmSync(gate)
    await until('the update is over', () => api('/v1/roll').roll.over)
    if (api('/v1/hosts').hosts.find((host) => host.name === 'hv6').state !== 'up') skein('restore', '--no-return', '--yes', 'hv6')
  },
  /** hv4 runs one protected VM, one on shared storage, and one with a local disk. */
  async hostFailure() {
    for (const { name } of world().guests.filter((guest) => guest.host === 'hv4' && !['db', 'wiki', 'files'].includes(guest.name))) skein('migrate', '--yes', '--wait', name, 'hv1')
    sim('power', 'hv4', 'off')
    const incident = { read: (all) => all.failed_hosts[0], subject: 'hv4', panel: '#host-failure' }
    await compareIncident('a host fails', { ...incident, fates: 'to-restart: db; unprotected: files,wiki',
      lines: ['3 VMs unreachable, 0 safe', 'Waiting for a restart: db', 'Not protected: files, wiki'] })
    say(['db', 'wiki', 'files'].every((name) => hostOf(name) === null), 'none of these VMs runs')
    await page.click('.incident >> text=Confirm that hv4 is off')
    await page.getByLabel('I have checked that hv4 is powered off').check()
    await act(button('Confirm and restart the VMs'))
    await compareIncident('it is confirmed', { ...incident, fates: 'safe: db; unprotected: files,wiki',
      lines: ['2 VMs down, 1 safe', 'Running again: db', 'Not protected: files, wiki'] })
    say(api('/v1/incidents').failed_hosts[0].vms.every((vm) => hostOf(vm.name) === (vm.fate === 'safe' ? vm.host : null)), 'only the safe VM runs, on the host that the API names')
    await openVm('db')
    await shows(page, '#reasons [data-code=restarted]', `Skein restarted it on ${hostOf('db')}`)
    say(skein('why', 'db').includes(`Skein restarted it on ${hostOf('db')}`), 'both clients say how it came there')

    await go(page, '#/')
    await page.click('.incident >> text=Decide about these VMs')
    for (const [name, code] of [['files', 'local-disk'], ['wiki', 'define-elsewhere']]) {
      const way = api('/v1/ha').vms.find((vm) => vm.name === name).way_back
      await row(name).filter({ hasText: way.message }).waitFor()
      say(way.code === code && skein('why', name).includes(way.message) && skein('why', name).includes(`try: ${way.remedy}`), `all three say how ${name} runs again`, skein('why', name))
    }
    say(await button('Start it on another host …').count() === 1, 'only a VM on shared storage can be defined elsewhere')
    await button('Start it on another host …').click()
    await shows(page, '#definition', 'Make sure that hv4 stays off')
    say((await page.textContent('#definition pre')).trim() === skein('ha', 'definition', 'wiki').trim(), 'the button shows the steps, and its definition')
    await looks(page, 'dead host')
    agrees = false
    const said = await act(button('The host is off on purpose: begin maintenance'))
    agrees = true
    say(/Nothing was signed/.test(said) && /hv4.*restore it/.test(questions.at(-1)), 'the console asks before a dead host enters maintenance', questions.at(-1))

    await go(page, '#/fleet/cpu')
    await shows(page, '#host-hv4 .failed', 'wiki is down, and is due to start when hv4 can run it')
    const borderOf = (name) => page.locator('#fleet .vms').getByRole('link', { name, exact: true }).evaluate((link) => getComputedStyle(link).borderTopColor)
    say(await borderOf('wiki') !== await borderOf('db'), 'a VM that is down does not look like a running one')
    await looks(page, 'fleet with failed VMs')
    say(skein('vm', 'list', '--name', 'wiki').includes('is due to start when hv4 can run it'), 'the list says that it is due to start')
    say(skein('vm', 'list', '-o', 'name', '--tag', 'shard=11') === 'wiki\n' && api('/v1/selection?tags=shard=11').vms.length === 1, 'a selector still finds it')
    sim('power', 'hv4', 'on')
    await until('it starts with its host', () => hostOf('wiki') === 'hv4' && hostOf('files') === 'hv4')
  },
  /** batch1 fits nowhere else, and may be stopped. */
  async coolingFailure() {
    const others = world().guests.filter((guest) => ['hv5', 'hv6'].includes(guest.host) && guest.name !== 'batch1').map((guest) => guest.name).sort()
    const all = ['batch1', ...others].sort()
    const incident = { read: (incidents) => incidents.cooling, subject: 'SKEIN_COOLING_FAILURE', panel: '#cooling-failure' }
    sim('ctl', 'cooling', 'dc1/room2', 'off')
    sim('ctl', 'speed', '40')
    await until('both hosts are in hot air', () => api('/v1/status').health.some((finding) => finding.cooling))
    sim('ctl', 'speed', '1')
    await compareIncident('the cooling fails', { ...incident, fates: `exposed: ${all}`, lines: [`${all.length} VMs in hot air, 0 safe`, `Remaining: ${all.join(', ')}`] })
    skein('policy', 'auto', '--yes', 'thermal_relief')
    sim('ctl', 'speed', '40')
    await until('Skein stops batch1', () => hostOf('batch1') === null)
    sim('ctl', 'speed', '1')
    await compareIncident('Skein responds', { ...incident, fates: `safe: ${others}; stopped: batch1`,
      lines: [`0 VMs in hot air, ${others.length} safe, 1 shut down`, 'Shut down by Skein: batch1', `Moved out: ${others.join(', ')}`] })
    say(api('/v1/incidents').cooling.vms.every((vm) => hostOf(vm.name) === (vm.fate === 'safe' ? vm.host : null)), 'the safe VMs run where the API says, and the other one is off')
    await looks(page, 'cooling failure with a shutdown')
  },
})
