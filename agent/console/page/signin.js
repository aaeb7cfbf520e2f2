/** The two pages that answer everybody: signing in by a passkey, and making one. */
import { h, patch } from './dom.js'
import { attempt } from './parts.js'
import { createPasskey, domainOf, signIn } from './sign.js'

/** @typedef {import('./sign.js').Session} Session */

/** @param {Session} session @param {() => Promise<void>} then */
export function signInPage(session, then) {
  /** @param {Event} event */
  const click = (event) => void attempt(event, () => signIn().then(then).then(() => ''))
  return [h('div', { class: 'card narrow' }, h('h1', {}, `Sign in to ${session.cluster}`),
    h('p', {}, 'Use a passkey that an admin has added to the cluster’s roster. You can also use your client certificate.'),
    h('p', {}, h('button', { type: 'button', class: 'approve', click }, 'Sign in with a passkey')),
    h('p', {}, 'No passkey yet? Ask an admin for a link from ', h('code', {}, 'skein user invite'), ', or ', h('a', { href: '#/passkey' }, 'register a passkey'), ' manually.'))]
}

/** @param {Session} session */
export function passkeyPage(session) {
  /** @param {Event} event */
  const submit = (event) => {
    event.preventDefault()
    const name = String(new FormData(/** @type {HTMLFormElement} */ (event.target)).get('name')).trim()
    void attempt(event, async () => {
      const entry = JSON.stringify(await createPasskey(name, session), null, 2)
      patch('made', h('p', {}, 'Save this text as passkey.json. It contains no secret.'), h('pre', { id: 'passkey' }, entry),
        h('p', {}, 'An admin then runs ', h('code', {}, 'skein roster set --passkey passkey.json'), '.'))
      return ''
    })
  }
  return [h('div', { class: 'card narrow' }, h('h1', {}, 'Register a passkey'),
    h('p', {}, 'The passkey works after an admin has added it to the roster. You must already be a user in the roster.'),
    h('p', {}, 'The passkey is valid for ', h('code', {}, domainOf(session)), ' and its subdomains.'),
    h('form', { submit }, h('label', {}, 'Your name in the roster ', h('input', { name: 'name', required: true, autocomplete: 'username', value: session.person })),
      h('button', {}, 'Create')),
    h('div', { id: 'made', role: 'status' }))]
}
