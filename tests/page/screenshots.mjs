// Takes the documentation's screenshots. Run it through docs/site/screenshots, which starts the cluster.
// usage: screenshots.mjs CONSOLE-URL DIRECTORY
import { execFileSync } from 'node:child_process'
import { chromium } from 'playwright-core'

const [url, directory] = process.argv.slice(2)
const browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args: ['--disable-gpu', '--disable-lcd-text'] })
const page = await browser.newPage({ viewport: { width: 1200, height: 720 }, locale: 'en-GB', timezoneId: 'UTC' })

await page.goto(url)
await page.waitForSelector('#arrows .line', { state: 'attached' })
await page.getByText('Temperature', { exact: true }).first().click()
await page.waitForTimeout(1000) // for the colour transition
await page.screenshot({ path: `${directory}/console-fleet.png` })

await page.locator('a[href^="#/plan/"]').first().click()
await page.waitForSelector('button.approve')
await page.screenshot({ path: `${directory}/console-plan.png` })

await page.click('#nav a[href="#/vms"]')
await page.click('thead >> text=Cores in use')
await page.click('thead >> text=Cores in use')
for (const row of [0, 2]) await page.locator('tbody [type=checkbox]').nth(row).check()
await page.screenshot({ path: `${directory}/console-vms.png` })

execFileSync('deploy/sim', ['ctl', 'heat', 'hv2', 'auto'])
execFileSync('deploy/sim', ['power', 'hv6', 'off'])
await page.setViewportSize({ width: 390, height: 640 })
await page.getByText('Confirm that hv6 is off').first().click()
await page.locator('#loss-hv6').screenshot({ path: `${directory}/console-confirm.png` })
await browser.close()
