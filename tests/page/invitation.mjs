// Both ends of skein user invite. tests/e2e/console/43-invitation.sh starts the cluster (CLUSTER is its directory) and nginx.
import { execFileSync, spawn } from 'node:child_process'
import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { authenticator, chosen, looks, open, quiet, run, say, shows } from './browser.mjs'

const CLUSTER = chosen('CLUSTER')
const SOCKET = `${CLUSTER}/hosts/hv2/agent.sock`
const FOREIGN_KEY = generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey.export({ type: 'spki', format: 'der' }).toString('base64')

const sim = (...words) => execFileSync('bash', ['-c', 'sim "$@"', '-', ...words], { encoding: 'utf8' })
const roster = () => JSON.parse(readFileSync(`${CLUSTER}/pki/roster.json`, 'utf8')).body
const isUser = (name) => roster().people.some((one) => one.name === name)

/** Starts the command, and waits for its link. `finish` enters the lines, and returns the exit status with the output. */
async function invite(words, socket = SOCKET) {
  const command = spawn(chosen('SKEIN'), ['user', 'invite', '--socket', socket, '--directory', `${CLUSTER}/pki`, '--key', `${CLUSTER}/people/admin.key`, ...words])
  const ended = once(command, 'close')
  let output = ''
  process.on('exit', () => command.kill())
  for (const stream of [command.stdout, command.stderr]) stream.on('data', (data) => { output += data })
  while (!output.includes('Waiting') && command.exitCode === null) await Promise.race([once(command.stdout, 'data'), ended])
  if (!output.includes('Waiting')) throw new Error(output)
  async function finish(...lines) {
    command.stdin.end(lines.map((line) => `${line}\n`).join(''))
    return `${(await ended)[0]} ${output}`
  }
  return { link: /https:\S+/.exec(output)[0], finish }
}

async function createPasskey(link) {
  const page = await open(link)
  await authenticator(page)
  await page.click('button:text("Create a passkey")')
  return page
}

/** A compromised agent between the command and the cluster. The functions change an invitation's request and response. */
async function inviteThroughLiar(name, changeRequest, changeResponse = () => {}) {
  const socket = `${chosen('SIM_FOLDER')}/${name}.sock`
  const server = createServer(async (incoming, outgoing) => {
    const edit = (body, change) => {
      if (incoming.url !== '/v1/invitations') return body
      const message = JSON.parse(body)
      change(message)
      return JSON.stringify(message)
    }
    const body = edit(await text(incoming), changeRequest)
    const [response] = await once(request({ socketPath: SOCKET, path: incoming.url, method: incoming.method }).end(body), 'response')
    outgoing.writeHead(response.statusCode).end(edit(await text(response), changeResponse))
  })
  await once(server.listen(socket), 'listening')
  return invite([name], socket)
}

async function approveMigration(page, index) {
  const vm = JSON.parse(sim('ctl', 'status', '-o', 'json')).guests[index]
  const to = vm.host === 'hv1' ? 'hv2' : 'hv1'
  const challenged = page.waitForResponse(/session$/).then((response) => response.json())
  const answered = page.waitForRequest((one) => one.url().endsWith('/session') && one.method() === 'POST')
  await page.route(/session$/, async (route) => { // the response must be read before the page navigates
    if (route.request().method() === 'POST') await challenged
    await route.continue()
  })
  await page.click('button:text("Sign in")')
  const signed = JSON.parse(Buffer.from((await answered).postDataJSON().client, 'base64url')).challenge
  say(Buffer.from(signed, 'base64url').toString('hex') !== (await challenged).challenge, 'the agent cannot choose the digest that a sign-in signs')
  await page.waitForSelector('.host')
  sim('skein', 'hv2', 'migrate', '--key', `${CLUSTER}/people/operator.key`, vm.name, to)
  await page.click('text=Review the plan')
  await page.click('button.approve')
  await shows(page, '#life .badge', 'succeeded')
  say(JSON.parse(sim('ctl', 'status', '-o', 'json')).guests[index].host === to, 'the new user has approved a migration')
  quiet(page)
}

async function isRefused(link, reason) {
  const page = await open(link)
  await shows(page, 'main', reason)
  say(await page.locator('main button').count() === 0, `the page refuses: ${reason}`)
  await page.close()
}

await run({
  async direct() {
    const { link, finish } = await invite(['--roles', 'approver', '--console', 'Skein.example.org:7443', 'bob'])
    const page = await createPasskey(link)
    const code = await page.textContent('#code')
    await looks(page, 'invitation')
    await page.reload()
    await shows(page, '#code', code)
    await isRefused(link, 'already been used')
    say(!isUser('bob'), 'the passkey alone adds no user')
    const result = await finish('1234', '', code)
    say(/^0 .*added user bob/s.test(result) && !result.includes(code.replace(' ', '')), 'the code adds the user, also after a typing error', result)
    say(roster().passkeys[0].rp === 'skein.example.org', 'the passkey is not valid for the site’s other servers')
    await approveMigration(page, 0)
    await isRefused(link, 'already been used')
    await page.close()
  },
  async expired() {
    const { link, finish } = await invite(['--expires', '1s', 'dora'])
    say(/^1 .*has expired/s.test(await finish()) && !isUser('dora'), 'an unused invitation expires')
    await isRefused(link, 'has expired')
  },
  /** The agent gives the command its own key, and hides that from the browser. */
  async substituted() {
    let isDelivered = false
    let isRevealedEarly = false
    const { link, finish } = await inviteThroughLiar('erik', (message) => {
      isRevealedEarly ||= 'nonce' in message && !isDelivered
      delete message.passkey
    }, ({ passkey }) => {
      if (passkey) passkey.key = FOREIGN_KEY
      isDelivered ||= passkey !== null
    })
    const page = await createPasskey(link)
    const code = await page.textContent('#code')
    const result = await finish(code, code, code)
    say(/^1 .*may not belong to erik/s.test(result) && !isUser('erik'), 'a substituted passkey is refused', result)
    say(!isRevealedEarly, 'the agent learns the nonce only after it has chosen the passkey')
    await shows(page, 'main', 'has not confirmed')
    await page.close()
  },
  /** The agent changes the key when it knows the nonce. The invited user exists already. */
  async lateSubstitute() {
    let knowsNonce = false
    const { link, finish } = await inviteThroughLiar('viewer', (message) => { knowsNonce ||= 'nonce' in message }, ({ passkey }) => {
      if (knowsNonce) passkey.key = FOREIGN_KEY
    })
    const before = JSON.stringify(roster().people)
    const page = await createPasskey(link)
    const result = await finish(await page.textContent('#code'))
    say(result.startsWith('0 ') && roster().passkeys.find((one) => one.person === 'viewer').key !== FOREIGN_KEY, 'a later substitute is ignored', result)
    say(JSON.stringify(roster().people) === before, 'an existing user keeps the key and the roles')
    await page.close()
  },
  async foreignNonce() {
    const { link, finish } = await inviteThroughLiar('fay', (message) => { message.nonce &&= '0'.repeat(64) })
    const page = await createPasskey(link)
    await shows(page, 'main', 'does not belong to this link')
    say((await finish()).startsWith('1 ') && !isUser('fay'), 'the page shows no code for a nonce of the agent')
    await page.close()
  },
  async proxy() {
    const { link, finish } = await invite(['--roles', 'approver', 'carla'])
    const page = await createPasskey(link)
    const result = await finish(await page.textContent('#code'))
    say(link.startsWith('https://skein.example.org:8443/#/') && result.startsWith('0 '), 'a user is invited through nginx', result)
    await approveMigration(page, 1)
    const servingHost = () => page.evaluate(async () => (await (await fetch('/console/session')).json()).host)
    const first = await servingHost()
    sim('power', first, 'off')
    await page.click('text=Sign in with a passkey')
    await shows(page, '#person', 'carla')
    say(await servingHost() !== first, 'the address works while that host is off')
  },
})
