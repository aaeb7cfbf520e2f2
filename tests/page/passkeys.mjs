// The console at an agent's own address (ADDRESS), with a virtual authenticator. tests/e2e/console/41-passkeys.sh brings the hosts.
// Files go to and come from FOLDER.
import { generateKeyPairSync } from 'node:crypto'
import { readFile, writeFile } from 'node:fs/promises'
import { authenticator, chosen, go, looks, open, quiet, run, say, shows } from './browser.mjs'

/** @typedef {import('./browser.mjs').Page} Page */

/** @param {string} name */
const read = async (name) => JSON.parse(await readFile(`${chosen('FOLDER')}/${name}.json`, 'utf8'))
/** @param {string} name @param {unknown} value */
const write = (name, value) => writeFile(`${chosen('FOLDER')}/${name}.json`, JSON.stringify(value))

/** @param {string} address @param {object} [credential] what its authenticator holds */
async function openWith(address, credential) {
  const page = await open(address)
  const tell = await authenticator(page)
  if (credential) await tell('addCredential', { credential })
  return { page, tell }
}

/** The page's own way to sign an approval. @param {Page} page @param {{id: string, digest: string}} plan @param {object} [lie] about the cluster */
async function seal(page, { id, digest }, lie = {}) {
  // The agent serves the modules only as one script.
  await page.route('**/modules/*', (route) => route.fulfill({ path: `${import.meta.dirname}/../../agent/console/page/${route.request().url().split('/').at(-1)}` }))
  return page.evaluate(async ([command, otherwise]) => {
    const { sealByPasskey } = await import('/modules/sign.js')
    return sealByPasskey(command, { ...await (await fetch('/console/session')).json(), ...otherwise })
  }, [{ type: 'approve', plan: id, digest, rollback: false }, lie])
}

await run({
  /** Writes the roster's entry and the authenticator's secret. */
  async register() {
    const { page, tell } = await openWith(chosen('ADDRESS'))
    await page.click('text=Register a passkey')
    await page.fill('input[name=name]', 'approver')
    await page.click('form button')
    await write('passkey', JSON.parse(await page.textContent('#passkey')))
    await write('credential', (await tell('getCredentials')).credentials[0])
    await looks(page, 'register')
    await go(page, '#/')
    await page.click('text=Sign in with a passkey')
    await shows(page, '#said', 'this passkey is not in the roster')
    say(await page.evaluate(async () => (await fetch('/v1/status')).status) === 401, 'until admins sign it, it lets nobody read')
    await looks(page, 'sign-in')
  },
  /** From the hot host to the moved VM. The approval is kept, to be used again. */
  async approve() {
    const { page } = await openWith(chosen('ADDRESS'), await read('credential'))
    await page.evaluate(() => {
      const { now } = Date
      Date.now = () => now() + 90_000 // a clock that is fast
    })
    await page.click('text=Sign in with a passkey')
    await page.click('text=Review the plan')
    await page.selectOption('select[name=lifetime]', { label: '12 hours' })
    const sent = page.waitForRequest((request) => request.url().endsWith('/approvals'))
    await page.click('button.approve')
    const envelope = (await sent).postDataJSON()
    say(Date.parse(envelope.payload.expires_at) - Date.parse(envelope.payload.issued_at) === 12 * 3_600_000, 'it counts for the time that was chosen')
    await shows(page, '#life .badge', 'succeeded')
    say(true, 'signed in, approved, and moved')
    quiet(page)
    await write('replayed', envelope)
  },
  /** For each of two plans one approval that is right, and one for each way to be wrong. ELSEWHERE is the same page by another name. */
  async seal() {
    const credential = await read('credential')
    const privateKey = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ type: 'pkcs8', format: 'der' }).toString('base64')
    /** @param {string} name @param {Page} page @param {(plan: any) => Promise<object>} [make] */
    const writeBoth = async (name, page, make = (plan) => seal(page, plan)) => {
      for (const kind of ['start', 'reserve']) await write(`${kind}-${name}`, await make(await read(kind)))
    }
    const { page, tell } = await openWith(chosen('ADDRESS'), credential)
    await writeBoth('right', page)
    const { passkey } = await seal(page, { id: '0'.repeat(12), digest: '0'.repeat(64) })
    await writeBoth('digest', page, async (plan) => ({ ...await seal(page, plan), passkey }))
    await writeBoth('cluster', page, (plan) => seal(page, plan, { cluster_uuid: '00000000-0000-4000-8000-000000000000' }))
    for (const [name, credentialId] of [['forged', credential.credentialId], ['unknown', 'c3RyYW5nZXIh']]) {
      await tell('clearCredentials')
      await tell('addCredential', { credential: { ...credential, privateKey, credentialId } })
      await writeBoth(name, page)
    }
    await tell('clearCredentials')
    await tell('addCredential', { credential })
    await tell('setResponseOverrideBits', { isBadUV: true })
    await writeBoth('unverified', page)
    await writeBoth('origin', (await openWith(chosen('ELSEWHERE'), { ...credential, rpId: new URL(chosen('ELSEWHERE')).hostname })).page)
    say(true, 'the approvals are made')
  },
})
