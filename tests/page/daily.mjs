// An admin's daily tasks in the console, on the simulated cluster of tests/e2e/console/40-daily.sh.
// ADMIN is the console's address. No task uses the CLI. The shell function `sim` causes failures, and
// reports what has happened in the simulated world.
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { promisify } from 'node:util'
import { authenticator, chosen, go, looks, open, quiet, run, say, shows } from './browser.mjs'

const MARKUP = '<img src=x onerror=alert(1)>' // the name of a VM on hv4

const shell = async (name, ...words) => (await promisify(execFile)('bash', ['-c', `${name} "$@"`, name, ...words])).stdout
const sim = (...words) => shell('sim', ...words)
const guests = async () => JSON.parse(await sim('ctl', 'status', '-o', 'json')).guests

/** The notifications that the cluster has sent. */
const notices = []
const receiver = createServer(async (request, response) => {
  notices.push(...JSON.parse(Buffer.concat(await request.toArray())).notices)
  response.end()
  receiver.emit('notified')
}).listen(0, '127.0.0.1')

const page = await open(chosen('ADMIN'))
const dialogs = []
page.on('dialog', (dialog) => {
  dialogs.push(dialog.type())
  void dialog.accept()
})

/** @param {string} name of a page in the menu */
const visit = (name) => page.click(`#nav a[href="#/${name}"]`)
/** @param {string} name @param {import('playwright-core').Locator} [within] */
const button = (name, within = page.locator('main')) => within.getByRole('button', { name, exact: true })
/** @param {string} text */
const row = (text) => page.locator('main tr').filter({ hasText: text })

/** Clicks, and waits for the message. @param {import('playwright-core').Locator} what @param {string | RegExp} [message] */
async function act(what, message = 'accepted') {
  await what.click()
  await page.locator('#said p').filter({ hasNotText: /^(Signing|Waiting|Planning)/ }).waitFor()
  const said = await page.innerText('#said')
  if (!said.match(message)) throw new Error(`the console says: ${said}`)
  await button('Close', page.locator('#said')).click()
}

/** @param {string} what */
async function check(what) {
  await looks(page, what)
  if (await page.locator('img[src=x]').count() > 0) say(false, `${what}: a name has become markup`)
}

/** @param {string} name */
async function openVm(name) {
  await visit('vms')
  await page.fill('#search', name)
  await page.getByRole('link', { name, exact: true }).click()
  await shows(page, 'main', 'Why this VM is on')
}

/** @param {string} name */
async function openHost(name) {
  await visit('fleet')
  await page.locator('#fleet').getByRole('link', { name, exact: true }).click()
  await shows(page, 'h1', name)
}

async function approve() {
  await shows(page, '#life .badge', 'pending approval')
  await act(button('Approve'))
  await shows(page, '#life .badge', 'succeeded')
}

/** @param {string} label @param {string} mode */
async function switchTo(label, mode) {
  const group = page.getByRole('group', { name: label })
  await act(button(mode, group))
  await shows(page, `[aria-label="${label}"] [aria-pressed=true]`, mode)
}

/** @param {string} action of the table's selection */
const choose = (action) => page.selectOption('.selection select[name=action]', action)

await run({
  /** At an agent's own address, all later tasks are signed with a passkey. */
  async passkey() {
    await authenticator(page)
    await page.click('text=Register a passkey')
    await page.fill('input[name=name]', 'admin')
    await page.click('form button')
    await shell('add_passkey', await page.textContent('#passkey'))
    await go(page, '#/ha')
    await page.click('text=Sign in with a passkey')
    await shows(page, 'h1', 'High availability')
    say(true, 'a link leads to its page after signing in')
  },
  /** A receiver is tested and added, and gets links to the console. A receiver that refuses the test is not stored. */
  async receivers() {
    const address = `http://127.0.0.1:${receiver.address().port}`
    await visit('settings')
    await page.fill('[name=receiver]', 'ops')
    await page.fill('[name=address]', 'pager:nobody')
    await act(button('Test and add'), /notices\.to\.ops/)
    await shows(page, 'main', 'No receiver is configured')
    page.problems.length = 0 // the browser logs the refusal
    await page.fill('[name=address]', `${address}/hook`)
    await act(button('Test and add'), /delivered.*accepted/)
    await row('notices.to.ops').waitFor()
    await page.fill('[name="notices.console"]', new URL(page.url()).origin)
    await act(button('Save'))
    say(notices.length > 0, 'a receiver is added, and has received the test')
  },
  async users() {
    await visit('settings')
    await page.fill('[name=user]', 'bob')
    await act(button('Add the user'), /Added bob.*bob-test/)
    await row('bob').waitFor()
    await check('settings')
    say(await page.inputValue('[name=user]') === '', 'a user is added')
  },
  async roles() {
    await visit('settings')
    await row('bob').getByLabel('operator').check()
    await act(button('Save the roles', row('bob')), 'in effect')
    await page.waitForSelector('form[data-key^="user bob"] [value=operator][checked]')
    await act(button('Remove', row('bob')), 'in effect')
    await row('bob').waitFor({ state: 'detached' })
    say(true, 'the user gets another role, and is removed')
  },
  async enable() {
    await visit('ha')
    await shows(page, 'h1', 'disabled')
    await act(button('Enable high availability'))
    await shows(page, 'h1', 'enabled')
    say(true, 'high availability is enabled')
  },
  async policies() {
    await visit('policies')
    await switchTo('State of thermal_relief', 'auto')
    await page.click('a[href="#/policy/thermal_relief"]')
    await page.click('.parameters summary')
    await page.fill('[name=limit]', '500')
    await act(button('Save the parameters'), /limit.*40 to 110/)
    page.problems.length = 0 // the browser logs the refusal
    await page.fill('[name=limit]', '70')
    await page.fill('[name=look_ahead]', '2m')
    await act(button('Preview the plan'), /Nothing was changed/)
    await shows(page, 'main', /Preview with .*limit = 70.*would propose/)
    await check('parameters')
    await act(button('Save the parameters'))
    await visit('policies')
    await shows(page, 'main', /thermal_relief.*Automatic until revoked.*limit = 70, look_ahead = 120/s)
    await switchTo('State of thermal_relief', 'manual')
    say(true, 'a policy is made automatic, stays so with new parameters, and is made manual')
  },
  async switches() {
    await visit('policies')
    for (const mode of ['off', 'shadow', 'manual']) await switchTo('State of thermal_relief', mode)
    await switchTo('State of balance', 'shadow')
    await switchTo('State of balance', 'off')
    const balance = page.locator('section').filter({ has: page.getByRole('group', { name: 'State of balance' }) })
    say(/In shadow/.test(await balance.innerText()) && !/Active/.test(await balance.innerText()), 'neither shadow mode nor off activates a policy')
    await check('policies')
    await act(button('Pause all policies'))
    await act(button('Resume the policies', page.locator('#health')))
    await button('Pause all policies').waitFor()
    say(true, 'a policy is switched off and on, a shipped policy is put into shadow mode, and all are paused')
  },
  /** Two VMs of one host are selected in the table, and get a tag and a rule that they violate. */
  async rules() {
    await visit('vms')
    await page.fill('#search', 'db hv1')
    await page.check('text=Select all 2')
    await choose('tag')
    await page.fill('.selection [name=tag]', 'tier = <b>gold</b>')
    await act(button('Apply'))
    await shows(page, 'tbody', /db1.*protected.*tier=<b>gold<\/b>.*db2.*tier=<b>gold<\/b>/s)
    await check('vms')
    await choose('rule')
    await button('Apply').click()
    await page.fill('[name=name]', 'db-apart')
    await check('rule')
    await button('Add the rule').click()
    await shows(page, 'main tr', /db-apart.*violated.*anti-affinity.*db1, db2/)
    await check('rules')
    await page.locator('#health').getByText('Change the rule').click()
    await act(button('Suspend'))
    await visit('rules')
    await shows(page, 'main tr', /db-apart.*until/)
    await page.getByRole('link', { name: 'db-apart' }).click()
    await page.fill('[name=vms]', 'db1, db2, web1')
    await button('Save the rule').click()
    await shows(page, 'main tr', /db-apart.*db1, db2, web1.*until/)
    await switchTo('Enforcement of db-apart', 'should')
    await act(button('Remove', row('db-apart')))
    await shows(page, 'main', 'There are no placement rules')
    await visit('vms')
    await button('Clear').click()
    say(true, 'a rule is added, violated, suspended, changed and removed')
  },
  async hold() {
    await openVm('db1')
    await page.fill('[name=reason]', 'benchmark')
    await act(button('Hold'))
    await visit('work')
    await act(button('Release', row('benchmark')))
    await row('benchmark').waitFor({ state: 'detached' })
    await shows(page, 'main tr', /web2.*metadata.*2099/)
    await act(button('Release', row('web2')))
    await shows(page, 'main', 'No VM is held')
    say(true, 'a VM is held, and that hold and the one in a VM’s metadata are released')
  },
  /** A cordoned host is refused as a destination, and the VM starts on the best host. */
  async start() {
    await openHost('hv5')
    await act(button('Cordon'))
    await shows(page, 'h1', 'cordoned')
    await openVm('spare')
    await shows(page, 'main tr', /hv5.*cordoned/)
    await check('stopped vm')
    await page.locator('button.migrate').first().click()
    await approve()
    say((await guests()).some((one) => one.name === 'spare' && one.running === 1 && one.host !== 'hv5'), 'a VM is started, but not on the cordoned host')
    await openHost('hv5')
    await act(button('Uncordon'))
    await button('Cordon').waitFor()
  },
  async wake() {
    await openHost('hv5')
    await button('Test standby and wake').click()
    await approve()
    await openHost('hv5')
    await button('Put into standby').click()
    await approve()
    await openHost('hv5')
    await button('Wake host').click()
    await approve()
    say(JSON.parse(await sim('ctl', 'status', '-o', 'json')).hosts.every((one) => one.power === 'on'), 'a host is tested, put into standby, and woken')
  },
  /** The alarm's button leads to the drain, whose preview, approval and result are on one page. */
  async drain() {
    await sim('ctl', 'fan', 'hv3', '0.5')
    await visit('alarms')
    await shows(page, 'main tr', /warning.*hv3.*Fan 1/)
    const alarm = page.locator('main tr', { hasText: /warning.*hv3.*Fan 1/ }).first()
    await alarm.getByText('Acknowledge …').click()
    await alarm.getByLabel('Comment').fill('<b>fan</b> ordered')
    await check('alarms')
    await act(alarm.getByRole('button', { name: 'Acknowledge', exact: true }))
    await shows(page, 'main tr', /Fan 1.*Acknowledged by .* until .*: <b>fan<\/b> ordered/)
    await act(button('End the acknowledgement'))
    await shows(page, 'main tr', /Fan 1.*Acknowledge …/)
    await page.locator('main').getByRole('link', { name: 'Drain hv3' }).click()
    await shows(page, '#preview', /Can migrate2 VMs.*Cannot migrate0 VMs.*mail1.*hv3 → hv/s)
    await check('drain preview')
    await act(button('Drain hv3'))
    await shows(page, '#digest', 'verified by this browser')
    await check('drain approval')
    await act(button('Approve'))
    await shows(page, 'main', /hv3 is drained.*2 of 2 VMs have left/)
    say(page.url().endsWith('#/drain/hv3') && (await guests()).every((one) => one.host !== 'hv3'), 'a drain is previewed, approved and finished on one page')
    await sim('ctl', 'fan', 'hv3', '1')
  },
  async restore() {
    await act(button('Restore the host and migrate its VMs back'))
    await visit('plans')
    await row('pending approval').filter({ hasText: 'mail' }).getByRole('link').first().click()
    await approve()
    say((await guests()).filter((one) => one.host === 'hv3').length === 2, 'the host is restored, and its VMs return')
  },
  /** The destinations are ranked, and a warm host is not the first. */
  async migrate() {
    await sim('ctl', 'heat', 'hv5', '83')
    await openVm('db2')
    await shows(page, 'main tr', /hv5.*83 °C.*°C/)
    await shows(page, 'main tbody tr:first-child', /hv[234]1.*% → \d+ %.*Migrate to/)
    await check('vm')
    await page.locator('button.migrate').first().click()
    await approve()
    await sim('ctl', 'heat', 'hv5', 'auto')
    await visit('vms')
    await page.fill('#search', 'db1')
    await page.getByLabel('Select db1').check()
    await choose('move')
    await button('Apply').click()
    await row('pending approval').filter({ hasText: 'db1' }).getByRole('link').first().click()
    await approve()
    await visit('history')
    await shows(page, 'main', /Migrations and commands.*hv1 → .*db1.*hv1 → .*db2/s)
    await check('history')
    say((await guests()).every((one) => !one.name.startsWith('db') || one.host !== 'hv1'), 'VMs migrate to a chosen and to the best host')
  },
  /** A hot host is seen on the fleet page, and the policy's plan is approved. */
  async heat() {
    await sim('ctl', 'heat', 'hv2', '74')
    await visit('fleet')
    await shows(page, '.figures', /CPU usage\d+ %.*Hottesthv2 74 °C/)
    await check('fleet')
    await page.locator('.open li').filter({ hasText: 'hv2' }).getByText('Review the plan').click()
    await shows(page, '#life', 'thermal_relief')
    await check('plan')
    await approve()
    await sim('ctl', 'heat', 'hv2', 'auto')
    say(true, 'a policy’s plan is approved')
  },
  async place() {
    await visit('vms')
    await page.click('text=Place a new VM')
    await page.fill('[name=vcpus]', '1')
    await page.fill('[name=memory_mib]', '512')
    await button('Find a host').click()
    await shows(page, 'main', /Best host: hv/)
    await check('place')
  },
  async freeze() {
    await visit('work')
    await page.getByLabel('Keep high availability working').check()
    await act(button('Freeze'))
    await shows(page, 'main', /Frozen until.*high availability keeps working/)
    await check('work')
    await act(button('End this freeze', page.locator('#health')))
    await page.waitForSelector('button.unfreeze', { state: 'detached' })
    say(true, 'a freeze is ended by the button of its alarm')
  },
  /** The notification links to the page on which the failure is confirmed. */
  async failure() {
    await visit('ha')
    await shows(page, 'main', /Protected9 VMs/)
    await check('ha')
    await sim('power', 'hv4', 'off')
    const lost = () => notices.find((one) => one.code === 'SKEIN_HOST_LOST')
    while (!lost()) await once(receiver, 'notified', { signal: AbortSignal.timeout(90_000) })
    await go(page, new URL(lost().link).hash)
    await shows(page, '#loss-hv4', `VMs to restart: ${MARKUP}`)
    say(await page.getByText('Drain host').count() === 0, 'a dead host offers no drain')
    await check('lost host')
    await button('Confirm and restart the VMs').click()
    say(await page.locator('#said p').count() === 0, 'nothing is signed without the check mark')
    await page.getByLabel('I have checked that hv4 is powered off').check()
    await act(button('Confirm and restart the VMs'))
    await shows(page, '#loss-hv4', /proven to be off.*admin/)
    await visit('vms')
    await page.fill('#search', 'onerror')
    await shows(page, 'tbody', /onerror.*hv[1235]running/)
    say((await guests()).every((one) => one.running === 1 && one.host !== 'hv4'), 'the failure is confirmed, and all VMs run again')
    await openVm(MARKUP)
    await shows(page, 'main', /Skein restarted it on hv.*High availability protected/)
    await check('restarted vm')
  },
  async end() {
    quiet(page)
    say(dialogs.every((type) => type === 'confirm'), 'no name has run as a script')
  },
})
