// Responses of the archive for made_up.mjs: a daily cycle with standby at night, one peak with its alarm, and one gap.
const HOUR = 3600
const STEPS = [60, 300, 1800, 7200, 86_400]
const NOW = Math.floor(Date.now() / 1000)
const PEAK = NOW - 12 * HOUR
const GAP = [NOW - 19 * HOUR, NOW - 17 * HOUR]

/** @param {number} seconds */
const text = (seconds) => new Date(seconds * 1000).toISOString()

/** @param {Record<string, string>} query */
function measurements(query) {
  /** @param {string} time */
  const read = (time) => Number(time) || Date.parse(time) / 1000
  const until = query.until ? read(query.until) : NOW
  const start = query.from ? read(query.from) : until - Number(query.seconds)
  const step = STEPS.find((one) => (until - start) / one <= 400)
  const from = start - (start % step)
  const times = Array.from({ length: Math.ceil((until - from) / step) }, (_, i) => from + i * step)
  /** @param {number} at */
  const load = (at) => (1 + Math.cos(((at - PEAK) / (12 * HOUR)) * Math.PI)) / 2
  /** @param {(load: number) => number} value @param {number} [peak] */
  function series(value, peak) {
    const mean = times.map((at) => (at >= GAP[0] && at + step <= GAP[1] ? null : value(load(at))))
    const max = mean.map((one, i) => (peak && times[i] <= PEAK && PEAK < times[i] + step ? peak : one))
    return { mean, max, overall: { mean: value(0.5), max: Math.max(...max), max_at: text(PEAK) } }
  }
  const ofVm = { cpu_steal_percent: series((x) => 3 * x), io_mib_s: series((x) => 40 * x) }
  const ofHosts = { cpu_celsius: series((x) => 50 + 20 * x, 97), cpu_max_celsius: series(() => 90), watts: series((x) => 900 + 600 * x),
    standby: series((x) => Number(x < 0.1) * ('host' in query ? 1 : 2)) }
  return { from: text(from), until: text(until), step_seconds: step,
    series: { cpu_percent: series((x) => 15 + 40 * x), memory_mib: series(() => 8192), ...('vm' in query ? ofVm : ofHosts) } }
}

/** The responses by path. A function gets the query. @param {string} name appears as a VM's name and in an alarm */
export function archiveOf(name) {
  const alarms = [{ code: 'SKEIN_HOT_CPU', host: 'hv2', severity: 'warning', message: `hv2 is too hot for ${name}`, from: text(PEAK - HOUR), until: text(PEAK + HOUR) }]
  const periods = [{ from: text(NOW - 10 * HOUR), until: text(NOW - 3 * HOUR) }]
  return {
    '/v1/measurements': measurements,
    '/v1/marks': ({ step = 60 }) => ({ alarms, limit: 200, migrations: [{ at: text(PEAK), vm: name, host: 'hv2', to: 'hv1' }],
      counts: [{ at: text(PEAK - (PEAK % step)), succeeded: 13, failed: 1 }] }),
    '/v1/summary': { period: 'last night', from: text(NOW - 13 * HOUR), until: text(NOW - HOUR), recorded_seconds: 11 * HOUR, alarms,
      saving: { kwh: 1.4, money: 0.42, currency: 'EUR', used_kwh: 9, power: 'measured', baseline: 'the same load', host_hours: 14, hours_without_power: 0 },
      standby: ['hv1', 'hv3'].map((host) => ({ host, hours: 7, periods })), migrations: { succeeded: 13, failed: 1 },
      hottest: { host: 'hv2', at: text(PEAK), celsius: 97 }, busiest: { host: 'hv2', at: text(PEAK), percent: 55 } },
  }
}
