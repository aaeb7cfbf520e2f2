// Takes the README's screenshot of the first page after a simulated night:
//   CHROMIUM=/usr/bin/chromium tests/bench/saving.sh 1 1000 node tests/page/morning.mjs docs/images/console-morning.png
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { chromium } from 'playwright-core'

const { CHROMIUM, SKEIN_BUILD = 'build', SKEIN_SIM, SKEIN_SIM_ROOT } = process.env
const socket = `${SKEIN_SIM_ROOT}/${SKEIN_SIM}/hosts/hv1/agent.sock`
const server = spawn(`${SKEIN_BUILD}/bin/skein`, ['console', '--socket', socket], { stdio: ['ignore', 'pipe', 'inherit'] })
process.on('exit', () => server.kill())

let url
for await (const line of createInterface(server.stdout)) {
  url = /http:\/\/\S+/.exec(line)?.[0]
  if (url) break
}
const browser = await chromium.launch({ executablePath: CHROMIUM, args: ['--disable-gpu', '--disable-background-networking'] })
const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, locale: 'en-GB', timezoneId: 'UTC' })
page.setDefaultTimeout(90_000)
await page.goto(url)
await page.waitForSelector('.night dl')
await page.screenshot({ path: process.argv[2], fullPage: true })
if (process.env.SHOTS) { // a directory for pictures of the week's charts
  for (const [name, width, hash] of [['cluster', 1280, 'history/168'], ['host', 1280, 'host/hv5'], ['phone', 390, 'history/168']]) {
    await page.setViewportSize({ width, height: 800 })
    await page.evaluate((to) => { location.hash = `#/${to}` }, hash)
    await page.waitForSelector(name === 'host' ? '.series.mark-standby' : '#charts .night dl')
    await page.waitForTimeout(2000)
    await page.screenshot({ path: `${process.env.SHOTS}/${name}.png`, fullPage: true })
  }
}
await browser.close()
process.exit(0)
