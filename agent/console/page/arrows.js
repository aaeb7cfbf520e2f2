/** Arrows from host to host, behind the tiles of the fleet: they need to know where the browser has put those. */
import { patch, s } from './dom.js'

/** @typedef {{from: string, to: string, now: boolean}} Arrow now: under way, not only planned */

const MOST = 8 // more are a tangle; the tiles count all
const HEAD = 9 // pixels

/** Tiles of one row are joined by an arc below them, others from edge to edge. @param {DOMRect} a @param {DOMRect} b @param {DOMRect} frame */
function curve(a, b, frame) {
  const [x1, x2] = [a.x + a.width * 0.6 - frame.x, b.x + b.width * 0.4 - frame.x]
  const leaves = b.bottom <= a.top ? -1 : 1 // upwards or downwards
  const arrives = b.top >= a.bottom ? 1 : -1
  const y1 = (leaves > 0 ? a.bottom : a.top) - frame.y
  const y2 = (arrives > 0 ? b.top : b.bottom) - frame.y
  const bend = 26
  return {
    line: `M${x1} ${y1}C${x1} ${y1 + leaves * bend} ${x2} ${y2 - arrives * (bend + HEAD)} ${x2} ${y2 - arrives * HEAD}`,
    head: `M${x2} ${y2}l-6 ${-arrives * HEAD}h12z`,
  }
}

/** @param {Arrow[]} arrows */
export function drawArrows(arrows) {
  const frame = document.getElementById('arrows')?.getBoundingClientRect()
  if (!frame) return
  patch('arrows', arrows.slice(0, MOST).map(({ from, to, now }) => {
    const [a, b] = [from, to].map((name) => document.getElementById(`host-${name}`)?.getBoundingClientRect())
    if (!a || !b) return null
    const { line, head } = curve(a, b, frame)
    return s('g', { class: now && 'now' }, s('path', { class: 'line', d: line }), s('path', { d: head }))
  }))
}
