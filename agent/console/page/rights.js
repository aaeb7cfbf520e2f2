/** What the user's roles allow. The agent lists the roles of each command, and has the last word in its preview. */
import { callSeldom } from './api.js'

/** @typedef {{user?: {name: string, roles: string[]}, commands: {type: string, roles: string[]}[]}} Rights */

const REFRESH = 60_000

/** If the roles are unknown, every control is enabled. @param {string | null} person @returns {Promise<Rights>} */
export async function readRights(person) {
  const [{ users = [] }, { commands = [] }] = await Promise.all(['/v1/users', '/v1/commands'].map((path) => callSeldom(path, REFRESH).catch(() => ({}))))
  const user = users.find((/** @type {{name: string}} */ one) => one.name === person)
  return { user: user && { name: user.name, roles: user.roles }, commands }
}

/** Returns the attributes that disable a control, with the reason, unless the user has one of the roles. @param {import('./types.js').View} view @param {string[]} roles @returns {{disabled?: boolean, title?: string}} */
export function needsRole({ fleet: { rights: { user } } }, roles) {
  if (!user || roles.some((role) => user.roles.includes(role))) return {}
  return { disabled: true, title: `This requires the ${roles.join(' or ')} role.` }
}

/** The same for the roles of a command. @param {import('./types.js').View} view @param {string} type */
export function needsRight(view, type) {
  const roles = view.fleet.rights.commands.find((one) => one.type === type)?.roles
  return roles ? needsRole(view, roles) : {}
}
