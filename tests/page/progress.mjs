// The console's view of a drain before real agents. tests/e2e/console/44-progress.sh starts the cluster, and ADMIN is its console.
// SUBJECT is the page, such as drain/hv4, and PROGRESS is the object that the API has returned.
import { chosen, go, looks, open, quiet, run, say, shows } from './browser.mjs'

const page = await open(chosen('ADMIN'))
page.setDefaultTimeout(30_000)
await page.waitForSelector('#host-hv1, .incident')
await go(page, `#/${chosen('SUBJECT')}`)

await run({
  async agrees() {
    const { state, code, remedy } = JSON.parse(chosen('PROGRESS'))
    const note = page.locator('.work-progress').first()
    await note.locator('code', { hasText: new RegExp(`^${code}$`) }).waitFor()
    say(await note.locator('.badge').innerText() === state, `the state is ${state}`)
    const shown = (await note.locator('.remedy').allInnerTexts())[0] ?? null
    say(shown === remedy, 'the remedy is that of the API', shown)
    say(await page.locator('main img').count() === 0, 'names stay text')
    say(await page.locator('button.maintenance').count() === Number(code === 'done'), 'maintenance is offered only after the drain')
    await looks(page, `drain ${code}`)
    quiet(page)
  },
  async warns() {
    await shows(page, '#preview [data-code=host-silent]', /run virsh list on hv/)
    await looks(page, 'drain preview of a silent host')
    quiet(page)
  },
})
