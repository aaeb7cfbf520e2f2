// Switches power saving on in the console, on the cluster of tests/e2e/console/46-power-saving.sh.
import { execFileSync } from 'node:child_process'
import { authenticator, chosen, go, looks, open, run, say, shows } from './browser.mjs'

const skein = (...words) => execFileSync(chosen('SKEIN'), words, { encoding: 'utf8', env: { ...process.env, SKEIN_SOCKET: chosen('SOCKET'), TZ: 'Asia/Tokyo' } })
const api = (path) => JSON.parse(skein('api', 'GET', path))

const page = await open(chosen('ADMIN'))
page.on('dialog', (dialog) => void dialog.accept())
const button = (name) => page.locator('main').getByRole('button', { name, exact: true })

await run({
  async passkey() {
    await authenticator(page)
    await page.click('text=Register a passkey')
    await page.fill('input[name=name]', 'admin')
    await page.click('form button')
    execFileSync('bash', ['-c', 'add_passkey "$1"', '-', await page.textContent('#passkey')])
    await go(page, '#/work')
    await page.click('text=Sign in with a passkey')
    await button('Switch power saving on …').waitFor()
    say(true, 'the admin signs in with a passkey')
  },
  async proposal() {
    await go(page, '#/work')
    const response = page.waitForResponse('**/v1/power/preview')
    await button('Switch power saving on …').press('Enter')
    const { changes, pinned_hosts: pinned, wake_tests: tests } = await (await response).json()
    const messages = changes.map((change) => change.message)
    say(tests === 1 && Object.keys(pinned).join() === 'hv4', 'the leader proposes one wake test, and names the host that cannot be emptied', JSON.stringify(pinned))
    say(/Use 3 voters instead of 5.*from 22:00 to 05:30 \(Asia\/Tokyo\).*Test 1 of/.test(messages.join()), 'and fewer voters, and the browser’s time zone', messages.join())
    await shows(page, '#proposal', 'hv4 stays awake, because a VM cannot leave it')
    say((await page.locator('#changes span').allInnerTexts()).join() === messages.join(), 'the page shows these changes')
    const printed = skein('power', 'enable', '--dry-run', '--zone', 'Asia/Tokyo').split('\n').filter((line) => line.startsWith('  - '))
    say(printed.map((line) => line.slice(4)).join() === messages.join(), 'and so does the command line', printed.join())
    await looks(page, 'proposal')

    const sent = []
    page.on('request', (request) => { if (/\/(console\/sign|v1\/(commands|config|orders))$/.test(request.url()) && request.method() === 'POST') sent.push(new URL(request.url()).pathname) })
    await button('Make these changes').press('Enter')
    await shows(page, '#said', 'run the wake tests')
    say(sent.join() === (process.env.PASSKEY ? '/v1/commands' : '/console/sign,/v1/commands'), 'one signature and one request apply the settings and the policy', sent.join())
    await shows(page, '#power', 'Drain hv5 for its test') // it no longer votes
    const { mode, active } = api('/v1/policies/night_consolidation')
    say(mode === 'auto' && active.params.zone === 'Asia/Tokyo', 'the policy is automatic')
    say(api('/v1/config').settings.find((one) => one.key === 'raft.wanted').value === '3', 'and the number of voters is set')
  },
  async wakeTest() {
    // A step is refused while the leader changes or a report is on its way, and its button then stays.
    for (const [label, next] of [['Drain hv5 for its test', '#/drain/'], ['Power hv5 off and on', '#/plan/'], ['Restore hv5', '#/drain/']]) {
      for (let attempt = 0; attempt < 30 && !page.url().includes(next); attempt++) {
        await button(label).click()
        await page.waitForURL((url) => url.hash.startsWith(next), { timeout: 3000 }).catch(() => {})
      }
      await go(page, '#/work')
      await page.waitForURL((url) => url.hash === '#/work')
    }
    await shows(page, '#power tr', /hv5.*up.*woke on/)
    say(api('/v1/power').hosts.find((one) => one.host === 'hv5').last_wake_proof !== null, 'three buttons take a host through its wake test')
  },
})
