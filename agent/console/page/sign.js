/**
 * Who looks, and how they sign. With `skein console` the program on this workstation signs with the person's key; on an agent's own
 * address a passkey does, and both hypervisors verify its signature themselves (tls/signed/passkey.h).
 */
import { agentTime, call, Refused } from './api.js'
import { canonical, digest, hex } from './canon.js'

/**
 * @typedef {object} Session
 * @property {string | null} person  null: nobody is signed in
 * @property {'key' | 'passkey'} signs
 * @property {string} cluster
 * @property {string} cluster_uuid
 * @property {string} [host]         the agent that serves the page
 * @property {string[]} domains      relying parties of the roster's passkeys
 * @property {string} [key]          of `skein console`: what lets this tab in from now on
 * @property {boolean} [can_sign_out] false with a client certificate, which the browser keeps presenting
 * @property {boolean} [changes_users] `skein console` has the identity directory
 * @property {number} [lifetime_ms]  of every signature, if `skein console` has --lifetime
 * @property {string} challenge      to be signed to begin a session; "" where none is needed
 */

const ENVELOPE = 'skein.envelope/1'
const BATCH = 'skein.batch/1'
const BATCH_NODE = 'skein.batch-node/1'
const SESSION = 'skein.session/1'
const NEVER = '9999-12-31T23:59:59Z'
export const HOUR = 3_600_000

/** @param {ArrayBuffer | Uint8Array} bytes */
export function base64url(bytes) {
  const text = String.fromCharCode(...new Uint8Array(bytes))
  return btoa(text).replaceAll('+', '-').replaceAll('/', '_').replace(/=+$/, '')
}

/**
 * The relying party of this page is the nearest that the roster knows. Otherwise, an agent's own name gives the domain that all agents
 * share. Any other name, such as skein.example.org, stays whole, so that the site's other web servers cannot use the passkey.
 * @param {Session} session
 */
export function domainOf(session) {
  const host = location.hostname
  const known = session.domains.filter((domain) => host === domain || host.endsWith(`.${domain}`)).sort((a, b) => b.length - a.length)[0]
  const [label, ...parent] = host.split('.')
  const isAgentName = label === session.host?.toLowerCase().split('.')[0]
  return known ?? (isAgentName && parent.length > 1 ? parent.join('.') : host)
}

function needPasskeys() {
  if (window.PublicKeyCredential && !/^([\d.]+|\[.*\])$/.test(location.hostname)) return
  throw new Refused(0, 'NO_PASSKEYS', 'Passkeys are not available at this URL. Open the page by its host name instead of its IP address, or run skein console.')
}

/** @param {Uint8Array} challenge @param {Session} session */
async function assertion(challenge, session) {
  needPasskeys()
  const credential = /** @type {PublicKeyCredential | null} */ (
    await navigator.credentials
      .get({ publicKey: { challenge: /** @type {BufferSource} */ (challenge), rpId: domainOf(session), userVerification: 'required' } })
      .catch((/** @type {Error} */ error) => {
        throw new Refused(0, 'NOT_SIGNED', `Nothing was signed. Check that your passkey for ${domainOf(session)} is available. The browser reports: ${error.message}`)
      })
  )
  if (!credential) throw new Refused(0, 'NOT_SIGNED', 'Nothing was signed.')
  const response = /** @type {AuthenticatorAssertionResponse} */ (credential.response)
  return {
    id: base64url(credential.rawId),
    authenticator: base64url(response.authenticatorData),
    client: base64url(response.clientDataJSON),
    signature: base64url(response.signature),
  }
}

/** A challenge lasts five minutes, and the page may have stood longer. */
export async function signIn() {
  const session = await call('/console/session')
  // Without its own domain, the challenge could be the digest of a command that the agent has chosen.
  return call('/console/session', await assertion(await digest(SESSION, { challenge: session.challenge }), session))
}

/** @param {number} at */
const seconds = (at) => new Date(at).toISOString().replace(/\.\d+Z$/, 'Z')

/** @param {Record<string, unknown>} command @param {Session} session @param {number} lifetime */
function payloadOf(command, session, lifetime) {
  const now = agentTime()
  return {
    cluster: session.cluster_uuid,
    nonce: hex(crypto.getRandomValues(new Uint8Array(16))),
    issued_at: seconds(now),
    expires_at: command.until_revoked ? NEVER : seconds(now + lifetime),
    command: JSON.parse(canonical(command)),
  }
}

/** @param {Record<string, unknown>} command @param {Session} session @param {number} [lifetime] milliseconds for which it counts */
export async function sealByPasskey(command, session, lifetime = HOUR) {
  const payload = payloadOf(command, session, lifetime)
  return { schema: ENVELOPE, payload, passkey: await assertion(await digest(ENVELOPE, payload), session) }
}

/** Returns the hash tree of tls/signed/batch_tree.h. Node 1 is the root, and the children of node k are 2k and 2k + 1. @param {Uint8Array[]} leaves */
async function hashTree(leaves) {
  const width = 2 ** Math.ceil(Math.log2(leaves.length))
  const nodes = Array.from({ length: 2 * width }, (_, k) => leaves[k - width] ?? new Uint8Array(32))
  const domain = new TextEncoder().encode(`${BATCH_NODE}\0`)
  for (let k = width - 1; k > 0; k--) {
    const children = nodes.slice(2 * k, 2 * k + 2).flatMap((node) => [...node])
    nodes[k] = new Uint8Array(await crypto.subtle.digest('SHA-256', new Uint8Array([...domain, ...children])))
  }
  return nodes.map(hex)
}

/** @param {Record<string, unknown>[]} commands @param {Session} session */
async function sealBatchByPasskey(commands, session) {
  const payloads = commands.map((command) => payloadOf(command, session, HOUR))
  const nodes = await hashTree(await Promise.all(payloads.map((payload) => digest(ENVELOPE, payload))))
  const count = payloads.length
  const passkey = await assertion(await digest(BATCH, { count, root: nodes[1] }), session)
  return payloads.map((payload, index) => {
    const path = []
    for (let k = nodes.length / 2 + index; k > 1; k >>= 1) path.push(nodes[k ^ 1])
    return { schema: ENVELOPE, payload, passkey, batch: { index, count, path } }
  })
}

/** Returns the envelopes of commands that share one signature. @param {Record<string, unknown>[]} commands @param {Session} session @returns {Promise<object[]>} */
export function sealBatch(commands, session) {
  return session.signs === 'key' ? call('/console/sign', commands) : sealBatchByPasskey(JSON.parse(JSON.stringify(commands)), session)
}

/**
 * Returns the signed envelope. Members whose value is undefined are left out.
 * @param {Record<string, unknown>} command @param {Session} session
 * @param {number} [lifetime] in milliseconds; skein console --lifetime overrides it
 */
export function seal(command, session, lifetime) {
  return session.signs === 'key' ? call('/console/sign', { ...command, lifetime_ms: lifetime }) : sealByPasskey(JSON.parse(JSON.stringify(command)), session, lifetime)
}

// COSE algorithm identifiers.
const ES256 = -7
const EDDSA = -8
const RS256 = -257

/** A new passkey, as `skein roster set --passkey FILE` takes it. @param {string} person @param {Session} session */
export async function createPasskey(person, session) {
  needPasskeys()
  let rp = domainOf(session)
  const create = () =>
    /** @type {Promise<PublicKeyCredential | null>} */ (
      navigator.credentials.create({
        publicKey: {
          challenge: crypto.getRandomValues(new Uint8Array(32)),
          rp: { id: rp, name: `Skein ${session.cluster}` },
          user: { id: crypto.getRandomValues(new Uint8Array(16)), name: person, displayName: person },
          pubKeyCredParams: [ES256, EDDSA, RS256].map((alg) => ({ type: 'public-key', alg })),
          authenticatorSelection: { residentKey: 'required', requireResidentKey: true, userVerification: 'required' },
          attestation: 'none',
        },
      })
    )
  const credential = await create().catch((/** @type {Error} */ error) => {
    // Browsers refuse a public suffix such as home.arpa as the relying party.
    if (error.name !== 'SecurityError' || rp === location.hostname) throw error
    rp = location.hostname
    return create()
  })
  const response = /** @type {AuthenticatorAttestationResponse | undefined} */ (credential?.response)
  const key = response?.getPublicKey()
  if (!credential || !key) throw new Refused(0, 'NO_KEY', 'The authenticator did not create a supported key. Skein supports ES256, EdDSA and RS256.')
  return { person, id: base64url(credential.rawId), key: btoa(String.fromCharCode(...new Uint8Array(key))), rp }
}
