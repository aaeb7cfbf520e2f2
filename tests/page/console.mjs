// The console before real agents, as `skein console` serves it. tests/e2e/console/40-console.sh brings the cluster.
// APPROVER and OPERATOR are the addresses of two people's consoles; hv2 is hot, DRAINED is another host.
import { execFileSync } from 'node:child_process'
import { chosen, go, looks, open, quiet, run, say, shows } from './browser.mjs'

/** @typedef {import('./browser.mjs').Page} Page */

/** @type {Page} */
let approver
/** @type {Page} */
let operator

/** @param {Page} page @param {string} state */
const planIs = (page, state) => shows(page, '#life .badge', state)

/** @param {Page} page @param {string} button @param {string} state that the plan then has */
async function sign(page, button, state) {
  await page.click(`button.${button}`)
  await planIs(page, state)
  await shows(page, '#said', 'accepted')
}

/** @param {Page} page */
const hashOf = (page) => new URL(page.url()).hash

await run({
  /** From the hot host to the moved VM. */
  async heat() {
    const page = approver = await open(chosen('APPROVER'))
    await page.waitForSelector('#arrows .line', { state: 'attached' })
    say(await page.locator('.host').count() === Number(chosen('HOSTS')), 'every host is shown, and the plan’s move')
    await shows(page, '#why', 'Why nothing is moving')
    await page.waitForSelector('#why a[href^="#/plan/"]')
    await looks(page, 'fleet')
    await page.click('text=Review the plan')
    await shows(page, '#digest', 'verified by this browser')
    await looks(page, 'plan')
    await sign(page, 'approve', 'succeeded')
    await shows(page, '.steps', '; downtime')
    say(true, 'approved, and moved')
    const plan = hashOf(page)
    await page.locator('.steps strong a').first().click()
    await shows(page, 'main', /It moved from hv2.*can run this VM now.*succeeded/)
    await looks(page, 'vm')
    await go(page, plan)
    quiet(page)
    await shows(await open(chosen('APPROVER')), 'main', 'has already been used')
    say(true, 'the address lets nobody in twice')
  },
  /** A missing role is named; who may ask for the way back gets a plan, which is rejected. */
  async back() {
    await approver.waitForSelector('button.rollback:disabled[title*="operator or admin"]')
    operator = await open(chosen('OPERATOR'))
    await go(operator, hashOf(approver))
    await operator.click('button.rollback')
    await planIs(operator, 'pending approval')
    await go(approver, hashOf(operator))
    await approver.click('button.reject')
    await planIs(operator, 'rejected')
    say(true, 'a rollback is refused to one, proposed for another, and rejected')
  },
  /** A host is drained, whose moves do not end; the plan is paused, resumed and cancelled during a freeze. */
  async work() {
    execFileSync('bash', ['-c', 'stall_migrations_from "$DRAINED"']) // the earlier steps can have moved a VM there
    await go(operator, `#/host/${chosen('DRAINED')}`)
    await shows(operator, 'main', 'Drain host')
    await looks(operator, 'host')
    await operator.click('text=Drain host')
    await shows(operator, '#preview', /Can migrate\d+ VMs.*hv4 → hv/)
    await operator.click('button.drain')
    await shows(operator, '#said', 'accepted')
    await go(operator, '#/work')
    await operator.fill('[data-key=freeze] input[name=reason]', '<b>storage</b>')
    await go(approver, await operator.getAttribute('main li:has-text("pending approval") a[href^="#/plan/"]', 'href'))
    await sign(approver, 'approve', 'ongoing')
    await approver.waitForSelector('.steps progress')
    await operator.click('button.freeze')
    await shows(operator, 'main', /draining.*ongoing.*Frozen until.*<b>storage<\/b>/)
    await sign(approver, 'pause', 'paused')
    await sign(approver, 'resume', 'ongoing')
    approver.once('dialog', (dialog) => void dialog.accept()) // it warns that the drain continues
    await sign(approver, 'cancel', 'cancel')
    await looks(operator, 'work')
    await operator.click('button.unfreeze')
    await operator.waitForSelector('button.unfreeze', { state: 'detached' })
    await shows(operator, '#said', 'accepted')
    await operator.click('button.restore')
    await shows(operator, 'main', 'No host is drained')
    say(true, 'drained, approved, frozen, paused, resumed, cancelled, unfrozen, restored')
  },
  /** A VM is tagged, and migrated with its button. */
  async migrate() {
    await go(operator, '#/host/hv1')
    await operator.locator('#page-host-hv1 a[href^="#/vm/"]').first().click()
    await shows(operator, 'main', 'Why this VM is on')
    const vm = hashOf(operator)
    await operator.fill('input[name=tag]', ' tier = <b>gold</b>')
    await operator.click('button.tag')
    await shows(operator, '.tags', 'tier=<b>gold</b>')
    await operator.locator('button.migrate').first().click()
    await planIs(operator, 'pending approval')
    await go(approver, hashOf(operator))
    await sign(approver, 'approve', 'succeeded')
    await go(operator, vm)
    await shows(operator, 'main', /It moved from hv1.*requested by operator/)
    await go(operator, '#/host/hv1')
    await shows(operator, 'main', /CPU temperature.*History.*hv1 → /)
    await looks(operator, 'host with history')
    say(true, 'tagged, migrated, and in the history')
  },
  async others() {
    for (const [name, text] of [['plans', 'succeeded'], ['alarms', /Alarms and events.*drain.*by operator/], ['rules', /Placement rules.*tier.*gold/], ['policies', /thermal_relief.*Not automatic.*In shadow.*limit = \d+.*would do/], ['history', /Highest CPU temperature.*highest.*\d+ moves?/]]) {
      await operator.click(`#nav a[href="#/${name}"]`)
      await shows(operator, 'main', text)
      await looks(operator, name)
    }
    quiet(operator)
  },
  /** The placement form ranks the hosts, and explains a refusal and a malformed tag. */
  async place() {
    await operator.click('#nav a[href="#/vms"]')
    await operator.click('text=Place a new VM')
    await operator.fill('input[name=vcpus]', '1')
    await operator.fill('input[name=memory_mib]', '512')
    await operator.click('text=Find a host')
    await shows(operator, 'main', /Best host: hv.*CPU with the VM/)
    await looks(operator, 'place')
    await operator.fill('input[name=memory_mib]', '99999999')
    await operator.click('text=Find a host')
    await shows(operator, 'main', /no host can take.*MEMORY/)
    await operator.fill('input[name=tags]', 'role')
    await operator.click('text=Find a host')
    await shows(operator, '#said', 'KEY=VALUE')
    quiet(operator)
  },
})
