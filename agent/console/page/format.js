/** Numbers and times as people read them. Unknown is said, never shown as 0. */

const number = new Intl.NumberFormat('en', { maximumFractionDigits: 1 })

/** @param {number | null | undefined} value @param {string} unit */
export function quantity(value, unit) {
  return value === null || value === undefined ? 'unknown' : `${number.format(value)} ${unit}`
}

/** @param {number | null | undefined} part @param {number | null | undefined} whole */
export function share(part, whole) {
  return part === null || part === undefined || !whole ? null : part / whole
}

/** @param {number | null | undefined} mib */
export function memory(mib) {
  if (mib === null || mib === undefined) return 'unknown'
  return mib >= 1024 ? `${number.format(mib / 1024)} GiB` : `${number.format(mib)} MiB`
}

/** @param {number | null | undefined} ms */
export function duration(ms) {
  if (ms === null || ms === undefined) return 'unknown'
  if (ms < 1000) return `${Math.round(ms)} ms`
  if (ms < 90_000) return `${number.format(ms / 1000)} s`
  return ms < 5_400_000 ? `${Math.round(ms / 60_000)} min` : `${number.format(ms / 3_600_000)} h`
}

const clock = new Intl.DateTimeFormat(undefined, { timeStyle: 'medium' })
const day = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'short' })

/** In the reader's own zone. @param {string | null | undefined} text */
export function time(text) {
  if (!text) return '–'
  const at = new Date(text)
  return at.toDateString() === new Date().toDateString() ? clock.format(at) : day.format(at)
}

const dayAndMinute = new Intl.DateTimeFormat(undefined, { day: 'numeric', month: 'short', hour: 'numeric', minute: '2-digit' })
const HALF_YEAR = 183 * 86_400_000

/** A time to the minute, with its year only if that is not obvious. @param {string | number} at */
export function moment(at) {
  const date = new Date(at)
  return (Math.abs(Date.now() - date.getTime()) > HALF_YEAR ? day : dayAndMinute).format(date)
}

/** An agent's sentence, with its times in the reader's zone. A command stays as it must be typed. @param {string | null | undefined} text */
export const sentence = (text) => (text ?? '').replace(/\bskein [^;,)]*|\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z/g,
  (part) => (part.startsWith('skein') || isNaN(Date.parse(part)) ? part : time(part)))

/** @param {number} n @param {string} one @param {string} [many] */
export function count(n, one, many = `${one}s`) {
  return `${number.format(n)} ${n === 1 ? one : many}`
}

/** @param {number | null} part of 1 */
export const percent = (part) => (part === null ? 'unknown' : `${Math.round(100 * part)} %`)

/** "PENDING_APPROVAL" as words. @param {string} state */
export const words = (state) => state.toLowerCase().replaceAll('_', ' ')

/** A word of a shell's command. @param {string} text */
export const quoted = (text) => (/^\w[\w.-]*$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`)

/** hv2 before hv10. */
export const byName = new Intl.Collator('en', { numeric: true }).compare
