/** The agent's API (docs/openapi.json), read by whoever is signed in. */

/** What the agent answers when it refuses. */
export class Refused extends Error {
  /** @param {number} status @param {string} code @param {string} message */
  constructor(status, code, message) {
    super(message)
    this.status = status
    this.code = code
  }
}

/**
 * `skein console` lets a browser in by the key in its address, once; what it gives for that stays in this tab. Agents' own addresses
 * have a cookie instead.
 */
const invited = /^#key=([0-9a-f]{64})$/.exec(location.hash)
if (invited) history.replaceState(null, '', location.pathname)
let key = invited?.[1] ?? sessionStorage.getItem('key') ?? ''

/** @param {string} given */
export function keep(given) {
  key = given
  sessionStorage.setItem('key', given)
}

/** @returns {Record<string, string>} */
const known = () => (key === '' ? {} : { 'X-Skein-Key': key })

/** Whole numbers that a double cannot hold stay whole: digests are computed from them. Slow. @param {string} text @returns {any} */
function parseExactly(text) {
  return JSON.parse(text, /** @type {(key: string, value: any, context?: {source?: string}) => any} */ (
    (_key, value, context) =>
      typeof value === 'number' && Number.isInteger(value) && !Number.isSafeInteger(value) && context?.source ? BigInt(context.source) : value
  ))
}

const PATIENCE = 30_000 // a host without power closes no connection

/** @returns {never} */
function unreachable() {
  throw new Refused(0, 'UNREACHABLE', 'The agent is not responding. Check that the agent is running and that this machine is connected.')
}

let ahead = 0 // of this machine's clock, before the agent's

/** Voters take no signature from the future, and a laptop's clock may be fast. */
export const agentTime = () => Date.now() - ahead

/** @param {string} path @param {unknown} [body] with one: POST @returns {Promise<any>} */
export async function call(path, body) {
  const response = await fetch(path, {
    signal: AbortSignal.timeout(PATIENCE),
    method: body === undefined ? 'GET' : 'POST',
    body: body === undefined ? null : JSON.stringify(body),
    headers: body === undefined ? known() : { ...known(), 'Content-Type': 'application/json' },
  }).catch(unreachable)
  ahead = Date.now() - Date.parse(response.headers.get('Date') ?? '') || 0
  const text = await response.text().catch(unreachable)
  if (!response.ok && text.startsWith('<')) unreachable() // the error page of a reverse proxy
  const answer = text === '' ? {} : path.startsWith('/v1/plans/') ? parseExactly(text) : JSON.parse(text)
  if (!response.ok) throw new Refused(response.status, answer.error?.code ?? 'FAILED', answer.error?.message ?? response.statusText)
  return path === '/v1/previews' && answer.pending ? call(path, body) : answer
}

/** When to repeat a call that has just ended. @param {number} began @param {number} least milliseconds */
const restUntil = (began, least) => performance.now() + Math.max(least, Math.min(60_000, 20 * (performance.now() - began)))

/** @type {Map<string, {answer: Promise<any>, until: number}>} */
const kept = new Map()

/**
 * For answers that cost an agent much in a large fleet: one is used again for twenty times as long as it took, a minute at most, so
 * that a page never keeps its agent busy.
 * @param {string} path @param {number} [least] milliseconds for which it is used again in any case
 */
export function callSeldom(path, least = 0) {
  const before = kept.get(path)
  const began = performance.now()
  if (before && began < before.until) return before.answer
  for (const [other, { until }] of kept) if (until < began) kept.delete(other)
  const entry = { answer: call(path), until: Infinity }
  const rest = () => { entry.until = restUntil(began, least) }
  entry.answer.then(rest, (error) => (error.code === 'LIMIT' ? rest() : kept.delete(path)))
  kept.set(path, entry)
  return entry.answer
}

/** @type {Map<string, {answer: any, until: number, outdated: boolean}>} */
const behind = new Map()

/**
 * Like callSeldom, but the page does not wait. Returns the last response or Error, or undefined before the first one.
 * @param {string} path @param {unknown} body @param {() => void} redraw is called when a response arrives @param {number} [least]
 */
export function callBehind(path, body, redraw, least = 5000) {
  const request = `${path} ${JSON.stringify(body)}`
  const entry = behind.get(request) ?? { answer: undefined, until: 0, outdated: false }
  const began = performance.now()
  behind.set(request, entry)
  if (entry.until === Infinity || (began < entry.until && !entry.outdated)) return entry.answer
  Object.assign(entry, { until: Infinity, outdated: false })
  void call(path, body).catch((error) => error).then((answer) => {
    Object.assign(entry, { answer, until: restUntil(began, least) })
    redraw()
  })
  return entry.answer
}

/** The next page must not start with the responses of an earlier visit. */
export const leavePage = () => behind.clear()

/** A host's VMs with all that is known of them. @param {string} host @returns {Promise<import('./types.js').Vm[]>} */
export async function vmsOf(host) {
  const { vms } = await callSeldom(`/v1/vms?host=${encodeURIComponent(host)}`)
  return vms
}

/** Of all VMs, for who looks for one. @returns {Promise<Pick<import('./types.js').Vm, 'name' | 'uuid' | 'host'>[]>} */
export const vmNames = () => callSeldom('/v1/vms?fields=name,uuid,host').then((answer) => answer.vms)

/** Something has moved: what was kept is out of date. */
export function forget() {
  kept.clear()
  for (const entry of behind.values()) entry.outdated = true
}

/**
 * Calls `changed` whenever the fleet's logs say that something happened, until `signal` ends it. A stream that breaks begins anew.
 * @param {(event: string) => void} changed @param {AbortSignal} signal
 */
export async function follow(changed, signal) {
  while (!signal.aborted) {
    try {
      const response = await fetch('/v1/events', { signal, headers: known() })
      const reader = response.ok && response.body ? response.body.pipeThrough(new TextDecoderStream()).getReader() : null
      let rest = ''
      for (let part = await reader?.read(); part && !part.done; part = await reader?.read()) {
        const lines = (rest + part.value).split('\n')
        rest = lines.pop() ?? ''
        for (const line of lines) if (line.startsWith('event: ')) changed(line.slice(7))
      }
    } catch {
      // the next round tells whether the agent is back
    }
    await new Promise((done) => setTimeout(done, signal.aborted ? 0 : 2000))
  }
}
