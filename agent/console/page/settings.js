/** The receivers of notifications, and the cluster's users. */
import { call } from './api.js'
import { h } from './dom.js'
import { checkbox, field, form } from './forms.js'
import { ACCEPTED, actionButton, card, longTable, orderButton, previewed, signed, table } from './parts.js'
import { needsRight, needsRole } from './rights.js'
import { seal } from './sign.js'

/** @typedef {import('./types.js').View} View @typedef {{key: string, value: string, source: string}} Setting @typedef {{name: string, roles: string[]}} User */

const RECEIVER = 'notices.to'
const ROLES = ['viewer', 'operator', 'approver', 'admin']
const LINKS_AND_MAIL = { 'notices.console': 'Address of this console, for links', 'notices.smtp': 'Mail server' }

/** Sends a test notification, and fails if a receiver does not accept it. @param {unknown} envelope */
async function test(envelope) {
  /** @type {{receivers: {receiver: string, delivered: boolean, error?: string}[]}} */
  const { receivers } = await call('/v1/config/test', envelope)
  const failures = receivers.filter((one) => !one.delivered).map((one) => `${one.receiver}: ${one.error}`)
  if (failures.length > 0) throw new Error(`The test notification failed. ${failures.join('; ')}`)
  return 'The test notification was delivered.'
}

/** One signature serves the test and the change. @param {View} view @param {Setting[]} receivers @param {import('./forms.js').Entered} entered */
async function addReceiver(view, receivers, { text, reset }) {
  const key = `${RECEIVER}.${text('receiver')}`
  if (receivers.some((one) => one.key === key)) throw new Error(`The receiver ${text('receiver')} already exists. Remove it first, or choose another name.`)
  const envelope = await seal({ ...await previewed(view, { type: 'config-set', values: { [key]: text('address') } }) }, view.session)
  const tested = await test(envelope)
  await call('/v1/config', envelope)
  reset()
  view.refresh()
  return `${tested} ${ACCEPTED}`
}

/** @param {{settings: Setting[], version: string}} config @param {View} view */
function receiversCard({ settings, version }, view) {
  const receivers = settings.filter((one) => one.key.startsWith(RECEIVER) && one.value !== '')
  /** @param {string} key */
  const valueOf = (key) => settings.find((one) => one.key === key)?.value ?? ''
  /** @param {Setting} one */
  const remove = ({ key, source }) => (source === 'cluster' ? orderButton(view, 'Remove', '/v1/config', { type: 'config-set', values: { [key]: null } }, `Remove the receiver ${key}?`) : `set in ${source}`)
  /** @param {import('./forms.js').Entered} entered */
  const save = async ({ text, reset }) => {
    const changed = Object.keys(LINKS_AND_MAIL).filter((key) => text(key) !== valueOf(key))
    if (changed.length === 0) return 'No value was changed.'
    const done = await signed(view, '/v1/config', { type: 'config-set', values: Object.fromEntries(changed.map((key) => [key, text(key) || null])) })
    reset() // a field follows its setting only until it is edited, so it would otherwise undo a later change by someone else
    return done
  }
  return card('Notifications',
    h('div', {}, receivers.length === 0 ? h('p', {}, 'No receiver is configured, so nobody is notified of failures.')
      : [table(['Receiver', 'Address', 'Action'], receivers.map((one) => [one.key, one.value, remove(one)])),
          h('p', {}, actionButton('Send a test notification', 'config-test', async () => test(await seal({ type: 'config-test', version }, view.session)), undefined, needsRight(view, 'config-test')))]),
    form('receiver', (entered) => addReceiver(view, receivers, entered), field('Name', 'receiver', { required: true, placeholder: 'ops', size: 10 }),
      field('Address', 'address', { required: true, placeholder: 'slack:https://…', size: 36 }), h('button', needsRole(view, ['admin']), 'Test and add')),
    h('p', { class: 'small' }, 'An address is a webhook URL, or starts with slack:, mattermost:, teams:, ntfy: or mail:. Skein never shows a webhook’s URL again.'),
    form('notices', save, Object.entries(LINKS_AND_MAIL).map(([key, label]) => field(label, key, { value: valueOf(key) })), h('button', needsRole(view, ['admin']), 'Save')))
}

/** The settings that no other card shows. @param {Setting[]} settings */
function clusterCard(settings) {
  const rows = settings.filter(({ key, source }) => source === 'cluster' && !key.startsWith(RECEIVER) && !(key in LINKS_AND_MAIL)).map(({ key, value }) => [h('code', {}, key), value])
  return card('Cluster settings', rows.length === 0 ? h('p', {}, 'All other settings have their defaults.') : longTable(['Setting', 'Value'], rows, 'setting'),
    h('p', { class: 'small' }, 'To change a setting: ', h('code', {}, 'skein config set KEY VALUE')))
}

/** @typedef {{kind: string, name: string, user: string}} Affected */

const HANDOVERS_SHOWN = 20

/**
 * Asks the user if the change would end or take over something that the other user has signed. Returns true if the user takes something over.
 * @param {{verb: string, name: string, roles: string | undefined}} request
 */
async function confirmEffects(request) {
  /** @type {{preview?: {ends?: Affected[] | null, taken_over?: Affected[]}}} */
  const { preview } = await call('/console/users', { ...request, dry_run: true })
  const ends = preview?.ends === null ? ['Skein cannot list what this change ends.'] : (preview?.ends ?? []).map(({ kind, name, user }) => `This ends the ${kind} ${name} of ${user}.`)
  const takes = (preview?.taken_over ?? []).map(({ kind, name, user }) => `You take over the ${kind} ${name} of ${user}.`)
  const lines = [...ends, ...takes.slice(0, HANDOVERS_SHOWN)]
  if (takes.length > HANDOVERS_SHOWN) lines.push(`You take over ${takes.length} items in all. To list them, run skein user with --dry-run.`)
  if (lines.length > 0 && !confirm(`${lines.join('\n')}\n\nSign it anyway?`)) throw new Error('Nothing was signed.')
  return takes.length > 0
}

/** The roster is in the identity directory, so `skein console` makes the change. @param {View} view @param {string} verb @param {string} name @param {string[]} [roles] */
async function changeUser(view, verb, name, roles) {
  if (roles?.length === 0) throw new Error('Choose at least one role.')
  const request = { verb, name, roles: roles?.join(',') }
  const takesOver = verb !== 'add' && await confirmEffects(request)
  const { effective, directory } = await call('/console/users', { ...request, take_over: takesOver })
  view.refresh()
  if (!effective) return 'The change needs the signature of another admin. The terminal of skein console shows the next steps.'
  return directory ? `Added ${name}. Give the directory ${directory} on this machine to ${name}, who installs it with skein context import.` : 'The change is in effect.'
}

/** @param {string[]} roles */
const roleBoxes = (roles) => ROLES.map((role) => checkbox(role, 'roles', { value: role, checked: roles.includes(role) }))

/** @param {User[]} users @param {View} view */
function usersCard(users, view) {
  if (!view.session.changes_users) {
    return card('Users', longTable(['Name', 'Roles'], users.map((user) => [user.name, user.roles.join(', ')]), 'user'),
      h('p', { class: 'small' }, 'Changing users requires the cluster’s identity directory, which the agents do not have. Start ', h('code', {}, 'skein console'), ' as an admin on the machine with that directory.'))
  }
  /** @param {User} user */
  const row = ({ name, roles }) => [name, form(`user ${name} ${roles}`, ({ all }) => changeUser(view, 'set', name, all('roles')), roleBoxes(roles), h('button', {}, 'Save the roles'),
    actionButton('Remove', `remove ${name}`, () => changeUser(view, 'remove', name), `Remove the user ${name}?`))]
  return card('Users', longTable(['Name', 'Roles'], users.map(row), 'user'),
    form('new user', ({ text, all, reset }) => changeUser(view, 'add', text('user'), all('roles')).then((done) => (reset(), done)),
      field('Name', 'user', { required: true, size: 12 }), roleBoxes(['viewer']), h('button', {}, 'Add the user')))
}

/** @param {View} view */
export async function settingsPage(view) {
  const [config, { users }] = await Promise.all([call('/v1/config'), call('/v1/users')])
  return [h('h1', {}, 'Settings'), receiversCard(config, view), clusterCard(config.settings), usersCard(users, view)]
}
