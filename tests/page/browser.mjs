// What the scripts here share: the browser, and what is asked of every page. They print "ok TEXT" or "not ok TEXT", one a line.
// CHROMIUM names the browser, unless FIREFOX does. With KEYBOARD, keys replace every click. WIDTH is that of the window, and PATIENCE the timeout in milliseconds. SHOTS, a folder, gets a picture of every page in each width and scheme. With LIGHTHOUSE and without WIDTH, that scores every page, too.
import { readFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { createServer } from 'node:net'
import { chromium, firefox } from 'playwright-core'

/** @typedef {import('playwright-core').Page & {problems: string[]}} Page */

const PATIENCE = Number(process.env.PATIENCE ?? 90_000)
const SCREENSHOT_STYLE = 'sha256-YjaKGiklmzC6wjXA513HAMmzus8VE61XCOT+SmwNZWA=' // "body {}", which Playwright inserts and Firefox refuses
const axe = await readFile(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')

/** @param {string} name @returns {string} */
export function chosen(name) {
  if (process.env[name] === undefined) throw new Error(`${name} is not set`)
  return process.env[name]
}

/** @returns {Promise<number>} */
function freePort() {
  return new Promise((found) => {
    const server = createServer().listen(0, '127.0.0.1', () => {
      const { port } = server.address()
      server.close(() => found(port))
    })
  })
}

const { FIREFOX } = process.env
const WIDTH = Number(process.env.WIDTH ?? 1600)
const lighthouse = process.env.LIGHTHOUSE && !process.env.WIDTH ? { ...await import('./lighthouse/score.mjs'), port: await freePort() } : null
// Debian's Firefox is driven through WebDriver BiDi. playwright-core 1.65 sends a command that Firefox 153 lacks, so package.json pins 1.64.
const browser = FIREFOX ? await firefox.launch({ channel: 'moz-firefox', executablePath: FIREFOX }) : await chromium.launch({
  executablePath: chosen('CHROMIUM'),
  args: ['--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking', '--disable-component-update', '--disable-sync',
    ...(lighthouse ? [`--remote-debugging-port=${lighthouse.port}`] : []),
    ...(process.env.RESOLVE ? [`--host-resolver-rules=${process.env.RESOLVE}`] : [])],
})
let failed = 0

/** @param {boolean} good @param {string} text @param {string} [detail] */
export function say(good, text, detail = '') {
  if (!good) failed++
  console.log(`${good ? 'ok' : 'not ok'} ${text}${good || detail === '' ? '' : `: ${detail}`}`)
}

/** Reaches the control with Tab, and presses the keys. @param {import('playwright-core').Locator} target @param {string[]} keys */
async function operate(target, ...keys) {
  const { keyboard } = target.page()
  const isFocused = (element, focuses) => {
    const control = element.closest('label')?.control ?? element.closest('a, button, input, summary, [tabindex="0"]')
    if (focuses) control?.focus()
    return control === document.activeElement
  }
  // A redraw can replace the control, or enable it.
  for (const end = Date.now() + PATIENCE; Date.now() < end; await target.page().waitForTimeout(100)) {
    if (!await target.evaluate(isFocused, true)) continue
    await keyboard.press('Shift+Tab')
    await keyboard.press('Tab')
    if (!await target.evaluate(isFocused, false)) continue
    for (const key of keys) await keyboard.press(key)
    return
  }
  throw new Error(`the keyboard does not reach ${target}`)
}

/** Lets the scripts run unchanged without a mouse. @param {import('playwright-core').Page} page */
function useKeyboard(page) {
  Object.assign(Object.getPrototypeOf(page.locator('html')), {
    click() { return operate(this, 'Enter') },
    dblclick() { return operate(this, 'Enter', 'Enter') },
    async check() { if (!await this.isChecked()) await operate(this, 'Space') },
    async uncheck() { if (await this.isChecked()) await operate(this, 'Space') },
  })
  Object.assign(page, { click: (selector) => page.locator(selector).first().click(), check: (selector) => page.locator(selector).first().check() })
}

/** A page that notes its errors, and requests to anywhere else. @param {string} url @returns {Promise<Page>} */
export async function open(url) {
  const context = await browser.newContext({ viewport: { width: WIDTH, height: WIDTH < 800 ? 740 : 1000 }, locale: 'en-GB', timezoneId: 'Asia/Tokyo' })
  const page = Object.assign(await context.newPage(), { problems: /** @type {string[]} */ ([]) })
  page.setDefaultTimeout(PATIENCE)
  if (process.env.KEYBOARD) useKeyboard(page)
  page.on('pageerror', (error) => !error.message.includes(SCREENSHOT_STYLE) && page.problems.push(error.message))
  page.on('console', (message) => message.type() === 'error' && page.problems.push(message.text()))
  page.on('request', (request) => {
    const allowed = url.startsWith('file:') ? request.url() === url : new URL(request.url()).host === new URL(url).host
    if (!allowed) page.problems.push(`asks ${request.url()}`)
  })
  await page.goto(url)
  return page
}

/** @type {WeakMap<Page, {cdp: import('playwright-core').CDPSession, authenticatorId: string}>} */
const authenticators = new WeakMap()

/** Gives the page a virtual authenticator, and returns a function that sends commands to it. Chromium only. @param {Page} page */
export async function authenticator(page) {
  const cdp = await page.context().newCDPSession(page)
  await cdp.send('WebAuthn.enable')
  const { authenticatorId } = await cdp.send('WebAuthn.addVirtualAuthenticator', {
    options: { protocol: 'ctap2', transport: 'internal', hasResidentKey: true, hasUserVerification: true, isUserVerified: true },
  })
  authenticators.set(page, { cdp, authenticatorId })
  return (/** @type {string} */ what, more = {}) => sendToAuthenticator(page, what, more)
}

/** @param {Page} page @param {string} command @param {object} [parameters] */
function sendToAuthenticator(page, command, parameters = {}) {
  const { cdp, authenticatorId } = authenticators.get(page)
  return cdp.send(`WebAuthn.${command}`, { authenticatorId, ...parameters })
}

/** Until the page says so. @param {Page} page @param {string} where a selector @param {string | RegExp} text */
export const shows = (page, where, text) => page.locator(where).filter({ hasText: text }).first().waitFor()

/** @param {Page} page @param {string} hash */
export const go = (page, hash) => page.evaluate((to) => { location.hash = to }, hash)

/** @param {Page} page @param {string} what */
async function scores(page, what) {
  // Chromium removes a page's virtual authenticator when any debugger session of that page ends, including Lighthouse's.
  const saved = authenticators.has(page) ? await sendToAuthenticator(page, 'getCredentials') : null
  const { score, failed: audits } = await lighthouse.accessibility(page, lighthouse.port)
  if (saved) {
    const send = await authenticator(page)
    for (const credential of saved.credentials) await send('addCredential', { credential })
  }
  say(score >= 95, `${what}: Lighthouse gives ${score} for accessibility${audits.length > 0 ? ` (${audits.join(', ')})` : ''}`)
}

/**
 * Wide and narrow, light and dark: nothing sticks out, and axe finds nothing. With WIDTH, only the window as it is.
 * @param {Page} page @param {string} what @param {boolean} [judged] false: without axe, which takes minutes over a thousand hosts
 */
export async function looks(page, what, judged = true) {
  const found = []
  const all = process.env.SHOTS || process.env.SKEIN_TEST_FORM === 'nightly'
  if (judged && !await page.evaluate(() => 'axe' in globalThis)) await page.evaluate(axe)
  for (const [width, colorScheme] of process.env.WIDTH ? [[WIDTH, 'light']] : [...(all ? [[400, 'light'], [1600, 'dark']] : []), [400, 'dark'], [1600, 'light']]) {
    if (!process.env.WIDTH) await Promise.all([page.setViewportSize({ width, height: 1000 }), page.emulateMedia({ colorScheme })])
    await page.evaluate(() => new Promise((done) => requestAnimationFrame(() => setTimeout(done)))) // the page has heard of it
    if (await page.evaluate(() => document.documentElement.scrollWidth > innerWidth)) found.push(`${width}: sticks out`)
    const { violations } = judged ? await page.evaluate(() => globalThis.axe.run(document, { resultTypes: ['violations'] })) : { violations: [] }
    found.push(...violations.map((one) => `${width} ${colorScheme}: ${one.id} ${one.nodes[0]?.target}`))
    if (lighthouse && judged && colorScheme === (width === 400 ? 'dark' : 'light')) await scores(page, `${what} at ${width}`)
    if (process.env.SHOTS) {
      const height = Math.min(2400, await page.evaluate(() => document.documentElement.scrollHeight))
      await page.screenshot({ path: `${process.env.SHOTS}/${what.replaceAll(' ', '-')}-${width}-${FIREFOX ? 'firefox' : colorScheme}.png`, fullPage: true, clip: { x: 0, y: 0, width, height } })
    }
  }
  say(found.length === 0, `${what}: fits${judged ? ', and axe finds nothing' : ''}`, found.join('; '))
}

/** On a phone and a laptop, these elements are visible without scrolling, and axe finds nothing. @param {Page} page @param {string} what @param {string[]} selectors */
export async function firstScreenHas(page, what, selectors) {
  if (!await page.evaluate(() => 'axe' in globalThis)) await page.evaluate(axe)
  for (const [width, height] of [[390, 740], [1280, 720]]) {
    await page.setViewportSize({ width, height })
    await page.evaluate(() => new Promise((done) => requestAnimationFrame(() => setTimeout(done))))
    const hidden = await page.evaluate((all) => all.filter((selector) => {
      const box = document.querySelector(selector)?.getBoundingClientRect()
      return !box || box.bottom + scrollY > innerHeight || document.documentElement.scrollWidth > innerWidth
    }), selectors)
    const { violations } = await page.evaluate(() => globalThis.axe.run(document, { resultTypes: ['violations'] }))
    const found = [...hidden, ...violations.map((one) => `${one.id} ${one.nodes[0]?.target}`)]
    say(found.length === 0, `${what}: the first screen suffices at ${width} pixels`, found.join('; '))
    if (process.env.SHOTS) await page.screenshot({ path: `${process.env.SHOTS}/${what.replaceAll(' ', '-')}-${width}.png` })
  }
}

/** @param {Page} page */
export const quiet = (page) => say(page.problems.length === 0, 'no error, no request elsewhere', page.problems.join('; '))

/** Runs the steps that the command line names, and ends. @param {Record<string, () => Promise<void>>} steps */
export async function run(steps) {
  for (const name of process.argv.slice(2)) {
    const began = Date.now()
    await steps[name]().catch(async (error) => {
      const text = await browser.contexts().at(-1)?.pages()[0]?.innerText('body').catch(() => '')
      say(false, name, `${error.message} THE PAGE: ${text}`.replace(/\s+/g, ' ').slice(0, 2000))
    })
    console.log(`# ${name} took ${Date.now() - began} ms`)
  }
  await browser.close()
  process.exit(failed === 0 ? 0 : 1)
}
