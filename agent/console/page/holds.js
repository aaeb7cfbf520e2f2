/** Holds and cooldowns: the list, and the card of one VM. */
import { holdCommand } from './actions.js'
import { callSeldom } from './api.js'
import { h } from './dom.js'
import { sentence, time } from './format.js'
import { choice, DURATIONS, field, form, submitButton } from './forms.js'
import { actionButton, card, longTable, signed, vmLink } from './parts.js'
import { needsRight } from './rights.js'

/** @typedef {import('./types.js').View} View */
/** @typedef {{vm: string, uuid: string, source: string, person: string | null, reason: string | null, until: string | null, release: {uuid: string} | null}} Hold */

/** @returns {Promise<Hold[]>} */
export const readHolds = () => callSeldom('/v1/holds').then(({ all }) => all)

/** @param {Hold[]} holds @param {View} view */
function holdTable(holds, view) {
  return longTable(['VM', 'Source', 'Until', 'Reason', 'Action'], holds.map((hold) => [vmLink(hold.vm, hold.uuid), hold.person ?? hold.source, time(hold.until), sentence(hold.reason),
    hold.release && actionButton('Release', `release ${hold.uuid}`, () => signed(view, '/v1/holds', { type: 'release-all', ...hold.release }), undefined, needsRight(view, 'release-all'))]), 'hold')
}

/** @param {Hold[]} holds @param {View} view */
export function holdsCard(holds, view) {
  return card('Holds', holds.length === 0 ? h('p', {}, 'No VM is held. To keep a VM on its host, open the VM or select it in the VM table.') : holdTable(holds, view))
}

/** @param {import('./types.js').Vm} vm @param {Hold[]} holds of all VMs @param {View} view */
export function holdCard(vm, holds, view) {
  const own = holds.filter((hold) => hold.uuid === vm.uuid)
  return card('Hold', h('div', {}, own.length > 0 ? holdTable(own, view) : h('p', {}, 'A hold keeps this VM on its host for some time.')),
    form('hold', ({ number, text }) => signed(view, '/v1/holds', { ...holdCommand([vm], number('seconds')), reason: text('reason') || undefined }),
      choice('For', 'seconds', DURATIONS), field('Reason', 'reason', { maxlength: 120 }), submitButton(view, 'hold', 'Hold', { class: 'hold' })))
}
