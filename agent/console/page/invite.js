/** The page behind the link of skein user invite. agent/ctl/certificates/invitation.h describes the protocol. */
import { call, Refused } from './api.js'
import { digest, hex } from './canon.js'
import { h, patch } from './dom.js'
import { actionButton } from './parts.js'
import { createPasskey, signIn } from './sign.js'

/** @typedef {import('./dom.js').Child} Child @typedef {{user: string, id: string}} Link */

const ID_LENGTH = 32
const POLL = 1000
const UNKNOWN_POLLS = 5 // a new leader learns of an invitation only from the next message of its command

/** By error code. This page shows no text of an agent, which could pass for a code. */
const REFUSALS = new Map([
  ['NOT_FOUND', 'This link is not valid, or is no longer valid.'],
  ['EXPIRED', 'This link has expired.'],
  ['CONFLICT', 'This link has already been used.'],
  ['REFUSED', 'The admin has not confirmed this passkey.'],
  ['FORGED', 'The response does not belong to this link, so somebody may have changed it.'],
])

export const isInvitation = () => location.hash.startsWith('#/invite/')

/** @param {string} title @param {...Child} children */
const show = (title, ...children) => patch('main', h('div', { class: 'card narrow', 'aria-live': 'polite' }, h('h1', {}, title), children))

/** The public key survives a reload of the page. @param {Link} link */
const passkeyOf = ({ id }) => JSON.parse(sessionStorage.getItem(`invitation ${id}`) ?? 'null')

/** A relay that could choose the nonce could also choose the code. @param {Link} link @param {string} nonce @param {object} passkey */
async function codeOf({ user, id }, nonce, passkey) {
  const committed = hex(await digest('skein.invitation/1', { nonce, user })).slice(0, ID_LENGTH)
  if (committed !== id) throw new Refused(403, 'FORGED', '')
  const number = parseInt(hex(await digest('skein.invitation-code/1', { nonce, passkey })).slice(0, 12), 16)
  return String(number % 100_000_000).padStart(8, '0').replace(/^\d{4}/, '$& ')
}

const showWaiting = () => show('Waiting for the admin', h('p', {}, 'A code appears here in a few seconds.'))

const unavailable = () => Promise.reject(new Error('The cluster is not responding. Try again.'))

/** @param {Link} link */
function offerPasskey(link) {
  const create = async () => {
    const session = await call('/console/session').catch(unavailable)
    sessionStorage.setItem(`invitation ${link.id}`, JSON.stringify(await createPasskey(link.user, { ...session, cluster: location.hostname })))
    showWaiting()
    return ''
  }
  show(`Welcome, ${link.user}`,
    h('p', {}, 'Create a passkey on this device. You will use it to sign in and to confirm each of your commands.'),
    actionButton('Create a passkey', 'best create', create))
}

async function enter() {
  await signIn()
  location.replace('/')
  return ''
}

/** Shows the current step. Returns true after the last one. @param {Link} link */
async function advance(link) {
  const passkey = passkeyOf(link)
  const { state, nonce } = await call('/v1/invitations/claim', { id: link.id, passkey })
  if (state === 'refused') throw new Refused(403, 'REFUSED', '')
  if (!passkey || !nonce) {
    if (passkeyOf(link) === null) offerPasskey(link)
    else showWaiting()
    return false
  }
  const code = await codeOf(link, nonce, passkey)
  if (state === 'accepted' || state === 'pending') {
    show(`The admin has confirmed your code ${code}`, h('p', {}, state === 'pending' && 'You can sign in when the admins have signed and published the change.'),
      actionButton('Sign in', 'best enter', enter))
    return true
  }
  show('Tell the admin this code', h('p', { id: 'code' }, code),
    h('p', {}, 'Read it out in person or by phone, and keep this page open. The code proves that the passkey is yours. It never changes.'))
  return false
}

export async function followInvitation() {
  const [, , user = '', rest = ''] = location.hash.split('/')
  const link = { user, id: rest.slice(0, ID_LENGTH) } // a chat program can append punctuation
  for (let unknown = 0; ;) {
    try {
      if (await advance(link)) return
      unknown = 0
    } catch (error) {
      const { status, code } = error instanceof Refused ? error : { status: NaN, code: '' }
      const isOutage = status === 0 || status >= 500
      if (status === 404) unknown++
      const mayAppear = status === 404 && unknown < UNKNOWN_POLLS
      if (isOutage) show('Waiting for the cluster', h('p', {}, 'The cluster is not responding. This page keeps trying.'))
      else if (!mayAppear) {
        return show('This invitation cannot be used', h('p', { class: 'warning' }, REFUSALS.get(code) ?? 'This agent does not support invitations.'),
          h('p', {}, 'Ask the admin for a new link. If you already have a passkey, ', h('a', { href: '/' }, 'sign in'), '.'))
      }
    }
    await new Promise((done) => setTimeout(done, POLL))
  }
}
