/** The leader's judgement of a piece of work. The console only displays it (docs/reference/progress.md). */
import { h } from './dom.js'
import { sentence } from './format.js'
import { badge, warningText, withPlans } from './parts.js'

const DECISIONS = ['rejected', 'cancelled'] // a user has ended the work, so nothing has failed

/**
 * A cordon has no progress.
 * @param {import('./types.js').WorkProgress | null | undefined} progress
 */
export function progressNote(progress) {
  if (!progress) return h('div', {})
  const { code, message, remedy } = progress
  const state = DECISIONS.includes(code) ? code : progress.state
  return h('div', { class: `work-progress ${state}` },
    h('p', {}, badge(state), ' (', h('code', { title: 'The progress code' }, code), '): ', withPlans(message)),
    remedy && h('p', { class: 'small' }, 'Remedy: ', h('span', { class: 'remedy' }, sentence(remedy))))
}

/** @param {import('./types.js').Warning[]} warnings */
export const warningList = (warnings) => h('div', {}, warnings.length > 0 && h('ul', { class: 'warning' }, warnings.map((one) =>
  h('li', { 'data-code': one.code }, warningText(one)))))
