/** How long a signature must be valid to cover its work. agent/ctl/common/lifetime.c has the same rules, and explains them. */
import { HOUR } from './sign.js'

export const LONGEST = 31 * 24 * HOUR
const FORECAST_MARGIN = 4
const SLOW_PATH_MS_PER_MIB = 9

/** @param {number} delay @param {number} forecast @param {{mib?: number}[]} moves */
export function lifetimeForWork(delay, forecast, moves) {
  const mib = moves.reduce((sum, move) => sum + (move.mib ?? 0), 0)
  const work = Math.max(FORECAST_MARGIN * forecast, SLOW_PATH_MS_PER_MIB * mib, HOUR)
  return Math.min(Math.ceil((Math.max(delay, 0) + work) / HOUR) * HOUR, LONGEST)
}

/** @param {import('./types.js').Plan} plan */
export function lifetimeForPlan({ gate, body }) {
  const delay = gate?.delay ? Date.parse(gate.delay.until) - Date.now() : 0
  if (body.operation) return lifetimeForWork(delay + (body.operation.wait_ms ?? 0), body.operation.makespan_ms, [body.operation])
  const plans = gate?.return?.plans ?? 1
  const moves = body.steps.flatMap((step) => step.actions.map((action) => ({ mib: plans * (action.estimate?.mib ?? 0) })))
  return lifetimeForWork(delay, plans * (body.predicted?.makespan_ms ?? 0), moves)
}
