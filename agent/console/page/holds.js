/** Holds and cooldowns: the list, and the card of one VM. */
import { holdCommand } from './actions.js'
import { callSeldom } from './api.js'
import { h } from './dom.js'
import { sentence, time } from './format.js'
import { choice, DURATIONS, field, form, submitButton } from './forms.js'
import { ACCEPTED, actionButton, card, longTable, signed, submit, vmLink } from './parts.js'
import { needsRight } from './rights.js'

/** @typedef {import('./types.js').View} View */
/** @typedef {{vm: string, uuid: string, source: string, person: string | null, reason: string | null, until: string | null}} Hold */

const RELEASE_MAX_S = 365 * 86400

/** @returns {Promise<Hold[]>} */
export const readHolds = () => callSeldom('/v1/holds').then(({ all }) => all)

/** Only the VM's host can release the hold of a backup. @param {Hold} hold */
export const isReleasable = (hold) => hold.source !== 'backup'

/** Ends all holds of one VM. @param {View} view @param {Hold[]} holds @param {string} uuid */
export async function release(view, holds, uuid) {
  const own = holds.filter((hold) => hold.uuid === uuid && isReleasable(hold))
  const [first] = own
  if (!first) return
  const metadata = own.find((hold) => hold.source === 'metadata')
  // The release must stay in effect until the cooldown would have ended.
  const cooldown = own.find((hold) => hold.source === 'cooldown')?.until
  const seconds = cooldown ? Math.min(Math.max(Math.ceil((Date.parse(cooldown) - Date.now()) / 1000), 1), RELEASE_MAX_S) : undefined
  await submit(view, '/v1/holds', { type: first.source ? 'release-all' : 'release', vm: first.vm, uuid, seconds, metadata_until: metadata?.until ?? undefined })
}

/** @param {Hold[]} holds @param {View} view */
function holdTable(holds, view) {
  return longTable(['VM', 'Source', 'Until', 'Reason', 'Action'], holds.map((hold) => [vmLink(hold.vm, hold.uuid), hold.person ?? hold.source, time(hold.until), sentence(hold.reason),
    isReleasable(hold) && actionButton('Release', `release ${hold.uuid}`, () => release(view, holds, hold.uuid).then(() => ACCEPTED), undefined, needsRight(view, 'release-all'))]), 'hold')
}

/** @param {Hold[]} holds @param {View} view */
export function holdsCard(holds, view) {
  return card('Holds', holds.length === 0 ? h('p', {}, 'No VM is held. To keep a VM on its host, open the VM or select it in the VM table.') : holdTable(holds, view))
}

/** @param {import('./types.js').Vm} vm @param {Hold[]} holds of all VMs @param {View} view */
export function holdCard(vm, holds, view) {
  const own = holds.filter((hold) => hold.uuid === vm.uuid)
  return card('Hold', h('div', {}, own.length > 0 ? holdTable(own, view) : h('p', {}, 'A hold keeps this VM on its host for some time.')),
    form('hold', ({ number, text }) => signed(view, '/v1/holds', { ...holdCommand(vm, number('seconds')), reason: text('reason') || undefined }),
      choice('For', 'seconds', DURATIONS), field('Reason', 'reason', { maxlength: 120 }), submitButton(view, 'hold', 'Hold', { class: 'hold' })))
}
