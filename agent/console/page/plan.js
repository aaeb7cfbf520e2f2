/** One plan: what moves, why, in which order; how hosts are before and after; what is not moved; and the signature. */
import { call } from './api.js'
import { approval } from './approval.js'
import { LONGEST, lifetimeForPlan } from './lifetime.js'
import { digest, hex } from './canon.js'
import { h } from './dom.js'
import { count, duration, memory, percent, sentence, share, time } from './format.js'
import { deliberateForm, field, submitButton } from './forms.js'
import { actionsOf, hasEnded } from './measures.js'
import { badge, card, figures, hostLink, longTable, orderButton, planLink, refusals, signed, table, vmLink, withPlans } from './parts.js'
import { progressNote, warningList } from './progress.js'

/** @typedef {import('./types.js').Plan} Plan @typedef {import('./types.js').Action} Action @typedef {import('./types.js').View} View */

/** @param {Action} action @param {import('./types.js').Progress} now */
function progress(action, now) {
  const limit = action.carrier ? null : action.parameters?.downtime_ms
  const facts = [
    now.percent === undefined ? 'starting' : `${now.percent} %`,
    now.remaining_mib !== undefined && `${memory(now.remaining_mib)} left`,
    now.eta_ms !== undefined && `about ${duration(now.eta_ms)}`,
    now.phase,
    action.type === 'migrate' && action.estimate && `expected downtime ${duration(action.estimate.downtime_ms)}${limit ? `, ${duration(limit)} at most` : ''}`,
  ]
  return h('p', {}, h('progress', { max: 100, value: now.percent, 'aria-label': `${action.vm ?? action.host}: ${action.type}` }), facts.filter(Boolean).join(' · '))
}

/** @param {Plan} plan @param {Action} action */
function outcome(plan, action) {
  const result = plan.results.find((one) => one.action === action.id)
  const { estimate } = action
  if (result && !result.ended_at && !hasEnded(plan.state) && !result.message) return progress(action, plan.progress[action.id] ?? {})
  if (result) {
    return h('p', {}, badge(result.state), result.duration_ms !== null && ` after ${duration(result.duration_ms)}`,
      result.downtime_ms !== null && `; downtime ${duration(result.downtime_ms)}`,
      typeof result.transferred_mib === 'number' && `; sent ${memory(result.transferred_mib)}`,
      result.saved_mib !== undefined && `; ${memory(result.saved_mib)} was already there`, result.message && ` · ${result.message}`)
  }
  if (action.type === 'prepare-copy' && estimate) return h('p', { class: 'small' }, `Expected: ${memory(estimate.mib)} in ${duration(estimate.ms)}.`)
  return h('p', { class: 'small' }, action.type === 'migrate' && estimate &&
    `Expected: ${memory(estimate.mib)} in ${duration(estimate.ms)}, with ${duration(estimate.downtime_ms)} of downtime.`)
}

/** @param {Action} action */
function whyThere(action) {
  const others = (action.alternatives ?? []).filter((one) => one.host !== action.from && one.host !== action.to)
  if (others.length === 0) return null
  /** @param {(typeof others)[0]} one */
  const answer = (one) => one.message ?? 'can run the VM, but the policy does not score this host higher'
  return h('details', {}, h('summary', {}, `Why ${action.to} and not another host?`),
    h('ul', {}, others.map((one) => h('li', {}, hostLink(one.host), `: ${answer(one)}`))),
    h('p', {}, vmLink('Check all hosts for this VM', action.uuid)))
}

/** The bytes that a disk copy transfers, and the files that it deletes. @param {Action} action */
function copiedFiles({ type, files, from, to, parameters: how = {} }) {
  if (!files) return how.copy_storage && 'The VM’s local disks are copied.'
  const mib = files.reduce((sum, file) => sum + file.mib, 0)
  if (type === 'prepare-copy') return `Skein reads ${memory(mib)} of disk data, and sends what ${to} does not have yet.`
  const deleted = files.filter((file) => file.deleted && !('unchanged_mib' in file)).map((file) => file.path).join(', ')
  const kept = files.filter((file) => file.deleted && 'unchanged_mib' in file).map((file) => file.path).join(', ')
  const originals = kept
    ? `turns ${kept} into a private copy that ${from} keeps for up to 30 days${deleted && `, and deletes ${deleted}`}`
    : `deletes ${deleted || 'no file'} on ${from}`
  const unchanged = files.reduce((sum, file) => sum + (file.unchanged_mib ?? 0), 0)
  const size = how.copy_storage === 'incremental' ? `up to ${memory(mib)}` : `${unchanged > 0 ? 'about ' : ''}${memory(mib - unchanged)}`
  const reason = files.find((file) => file.full_copy_reason)?.full_copy_reason
  return [
    `Skein copies ${size} of disk data, then ${originals}.`,
    unchanged > 0 && `The destination already has the other ${memory(unchanged)}.`,
    reason && `All is sent, because ${reason}.`,
  ]
    .filter(Boolean)
    .join(' ')
}

/** @param {Action} action */
function transfer({ parameters: { zstd_level: level, compression, parallel = 0 } = {} }) {
  const settings = [level && `zstd level ${level}`, compression, parallel > 1 && `${parallel} connections`].filter(Boolean)
  return settings.length > 0 && h('p', { class: 'small' }, `Migration settings: ${settings.join(', ')}.`)
}

/** What whoever signs has to know of the way in which it moves. @param {Action} action */
function cautions(action) {
  const { parameters: how = {}, overrides = [], carrier } = action
  return [
    !carrier && how.tls === false && 'Not encrypted.',
    how.rdma && 'RDMA bypasses the firewall.',
    how.mode?.startsWith('postcopy') && 'Post-copy: if either host fails after the switchover, the VM crashes.',
    !carrier && copiedFiles(action),
    how.accept_loss && `The request accepts the loss of: ${how.accept_loss.join(', ')}.`,
    ...overrides.map((what) => `This migration overrides the VM’s ${what}.`),
  ].filter(Boolean).join(' ')
}

/** The elements of a new VM's XML that can give access to the host: at least those that xml_privileges.c finds. @param {string} xml */
function hostAccess(xml) {
  const kinds = `script, downscript, bootloader, filesystem, hostdev, redirdev, shmem, emulator, kernel, initrd, dtb, shim, loader, nvram, table, path, database, source[volume], :not(interface) > source[dev], source[dev*='/'],
    domain > seclabel, [type=hostdev], [type=nvme], [type=passthrough], [file], [dir], [path], [socket], [template], [evdev], [tap], [vhost], [logFile], [rendernode], [keyfile]`
  /** @param {Element} one @returns {string[]} */
  const find = (one) => (one.namespaceURI || one.matches(kinds) || [...one.attributes, ...one.childNodes].some((part) => part.nodeValue?.trim().startsWith('/')) ? [one.outerHTML]
    : [...one.children].filter((child) => child.namespaceURI || !child.matches('domain > metadata')).flatMap(find))
  const found = find(new DOMParser().parseFromString(xml, 'text/xml').documentElement)
  return [found.length > 0 && h('div', {}, h('p', { class: 'warning' }, 'These elements can give the VM access to the host:'), h('pre', {}, found.join('\n'))),
    h('details', {}, h('summary', {}, 'The whole definition'), h('pre', {}, xml))]
}

/** The reason without its note of an override, which `cautions` shows. @param {Action} action */
const reasonOf = ({ reason, overrides = [] }) => (overrides.length > 0 ? reason?.replace(/; this plan overrides the VM's (hold|cooldown)$/, '') : reason)

/** @param {Action} action */
function title(action) {
  const vm = () => vmLink(action.vm, action.uuid)
  if (action.type === 'migrate') return [vm(), ' from ', hostLink(action.from), ' to ', hostLink(action.to)]
  if (action.type === 'prepare-copy') return ['Prepare a copy of the disks of ', vm(), ' on ', hostLink(action.to)]
  return [`${action.type} `, action.host ? hostLink(action.host) : vm()]
}

/** @param {Plan} plan @param {Action} action */
function move(plan, action) {
  const caution = cautions(action)
  return h('li', {}, h('strong', {}, title(action)), action.carrier && `, carried out by ${action.carrier}`, h('p', {}, reasonOf(action)), !action.carrier && transfer(action),
    caution && h('p', { class: 'warning' }, caution), action.definition && hostAccess(action.definition), outcome(plan, action), whyThere(action))
}

/** @param {number | null} before @param {number | null} after */
function change(before, after) {
  return [h('span', { class: 'bar', '--before': (before ?? 0).toFixed(3), '--after': (after ?? 0).toFixed(3) }), `${percent(before)} → ${percent(after)}`]
}

/** The hosts that change, the fullest afterwards first. @param {Plan} plan @param {View} view */
function beforeAndAfter(plan, { fleet }) {
  const hosts = new Map(fleet.hosts.map((host) => [host.name, host]))
  const rows = (plan.body.predicted?.hosts ?? []).map(({ host, before, after }) => {
    const { cpu, memory: room } = hosts.get(host) ?? {}
    const [cores, mib] = [share(after.used_cores, cpu?.cores), share(after.memory_mib, room?.total_mib)]
    return { worst: Math.max(cores ?? 0, mib ?? 0), cells: [hostLink(host), change(share(before.used_cores, cpu?.cores), cores),
      change(share(before.memory_mib, room?.total_mib), mib), `${before.vms} → ${after.vms}`] }
  }).sort((a, b) => b.worst - a.worst)
  return rows.length > 0 && card('Before and after', h('p', { class: 'small' }, 'The most loaded host is first. Hosts that are not listed do not change.'),
    longTable(['Host', 'CPU', 'Allocated memory', 'VMs'], rows.map((row) => row.cells), 'host'))
}

/** Each VM that moved, to where its first move took it from. @param {Plan} plan */
function movesBack(plan) {
  const done = new Set(plan.results.filter((one) => one.state === 'SUCCEEDED').map((one) => one.action))
  const moved = actionsOf(plan).filter((one) => one.type === 'migrate' && done.has(one.id))
  return moved.filter((one, i) => moved.findIndex((other) => other.uuid === one.uuid) === i).map(({ uuid, from }) => ({ uuid, to: from }))
}

/** @param {Plan} plan @param {View} view */
function buttons(plan, view) {
  if (plan.state === 'PENDING_APPROVAL') return [approval(plan, view)]
  if (plan.state === 'CANCELLING') return []
  if (!hasEnded(plan.state)) {
    /** @param {string} label @param {string} type */
    const choice = (label, type) => submitButton(view, type, label, { class: type, value: type, 'data-key': type })
    return [deliberateForm(`stop ${plan.id}`,
      ({ text, button: type }) => signed(view, `/v1/plans/${plan.id}/${type}`, { type, plan: plan.id, digest: plan.digest, reason: text('reason') || undefined }),
      field('Reason (optional)', 'reason', { maxlength: 120 }),
      h('p', {}, plan.state === 'ONGOING' && choice('Pause', 'pause'), plan.state === 'PAUSED' && choice('Resume', 'resume'), choice('Cancel', 'cancel')))]
  }
  const moves = plan.state === 'ROLLED_BACK' ? [] : movesBack(plan)
  return moves.length > 0 ? [orderButton(view, 'Roll back', `/v1/plans/${plan.id}/rollback`, { type: 'rollback', plan: plan.id, digest: plan.digest, moves },
    undefined, Math.min(2 * lifetimeForPlan(plan), LONGEST))] : []
}

/** The agent's summary, which stands beside the buttons. @param {Plan} plan */
const consequences = ({ impact, differs = [] }) => h('div', { id: 'impact' },
  warningList([...impact?.warnings ?? [], ...differs.map((fact) => ({ code: 'changed', message: `changed since the plan was made: ${fact}`, remedy: null }))]),
  h('ul', {}, (impact?.effects ?? []).map(({ code, message }) => h('li', { 'data-code': code }, sentence(message)))))

/** @param {Plan} plan @returns {[string, string][]} */
function costs({ impact, body }) {
  if (!impact) return []
  const { actions, steps, duration_ms: ms, stopped_vms: stopped, longest_downtime_ms: downtime } = impact
  const assumed = body.predicted?.assumed_link_mbps
  return [['Actions', `${actions} in ${count(steps, 'step')}`], [assumed ? `Duration at an assumed ${assumed} Mbit/s` : 'Expected duration', ms > 0 ? duration(ms) : 'not estimated'],
    stopped > 0 ? ['Stops', count(stopped, 'VM')] : ['Longest downtime', downtime ? duration(downtime) : 'none']]
}

/** Nothing can be signed unless the digest is that of what is shown. @param {Plan} plan @param {View} view @param {string} own */
function signature(plan, view, own) {
  const fits = own === plan.digest && own.startsWith(plan.id) && own.startsWith(view.argument)
  const choices = fits ? buttons(plan, view) : []
  const waits = plan.state === 'PENDING_APPROVAL'
  return h('section', { class: 'card sign', id: 'sign' }, h('h2', {}, waits ? 'Your decision' : 'Signatures'),
    h('p', {}, waits && 'Nothing moves until the plan is approved.'),
    !hasEnded(plan.state) && consequences(plan),
    // Before the approval, the gate's message lists what the approval rules still require.
    waits || !plan.plan_progress ? h('p', {}, withPlans((plan.gate?.message ?? plan.state_reason)?.replace(`plan ${plan.id}: `, ''))) : progressNote(plan.plan_progress),
    h('ul', {}, plan.approvals.map((one) => h('li', {}, `${one.person}: ${one.verdict}, ${time(one.at)}`, one.ticket && `, ticket ${one.ticket}`, one.reason && `: ${one.reason}`,
      one.verdict === 'approve' && one.expires_at && !hasEnded(plan.state) && `; valid until ${time(one.expires_at)}`))),
    h('div', {}, choices),
    fits ? h('p', { class: 'small', id: 'digest' }, choices.length > 0 ? 'You sign this digest' : 'Plan digest', ' (verified by this browser): ', h('code', {}, own))
      : plan.definitions_withheld ? h('p', { class: 'small' }, 'A viewer cannot read the new VM’s definition, so this browser cannot verify the plan’s digest.')
        : h('p', { class: 'warning', id: 'forged' }, `Do not sign: the agent reports the digest ${plan.digest}, but the plan on this page has the digest ${own}.`),
    h('p', { class: 'small' }, 'To check the plan on another host: ', h('code', {}, `skein plan show ${own.slice(0, plan.id.length)}`)))
}

/** Everything below the title. @param {Plan} plan @param {View} view its argument is the plan's ID */
export async function planParts(plan, view) {
  const { body } = plan
  return [
    h('p', { id: 'life' }, badge(plan.state), body.policy?.name ? ` Proposed by the policy ${body.policy.name}` : ' Requested by a user', `, ${time(plan.made_at)}`,
      (plan.origins ?? []).map((one) => `; ${one.person ? `ordered by ${one.person}:` : 'caused by the'} ${one.text}`),
      plan.expires_at && plan.state === 'PENDING_APPROVAL' && `; expires ${time(plan.expires_at)}`),
    h('div', { class: 'beside' },
      signature(plan, view, hex(await digest('skein.plan/1', body))), // first, so that a phone shows it without scrolling
      h('div', {},
        figures(costs(plan)),
        h('div', {}, (body.predicted?.transfer_notes ?? []).map((note) => h('p', { class: note.startsWith('warning') ? 'warning' : 'small' }, sentence(note)))),
        h('div', {}, body.cautions && card('Warnings', h('ul', { class: 'warning' }, body.cautions.map((one) => h('li', {}, `${one.vms.join(', ')}: ${one.text}.`))))),
        card('Steps', body.steps.map((step, i) => h('div', { class: 'step' },
          h('h3', {}, `Step ${i + 1}`, step.actions.length > 1 && h('span', { class: 'small' }, step.actions[0]?.parameters?.concurrent ? ` at most ${step.actions[0].parameters.concurrent} at a time` : ' in parallel')),
          h('ul', { class: 'steps' }, step.actions.map((action) => move(plan, action)))))),
        beforeAndAfter(plan, view),
        body.refused.length > 0 && card('Refused migrations', refusals(body.refused)))),
  ]
}

/** @param {View} view */
export async function planPage(view) {
  /** @type {Plan} */
  const plan = view.fleet.open.find((one) => one.id === view.argument) ?? await call(`/v1/plans/${encodeURIComponent(view.argument)}`)
  return [h('h1', {}, plan.body.reason || plan.body.class), ...await planParts(plan, view)]
}

/** @param {import('./types.js').PlanSummary} plan */
const vmsInWords = ({ vms = [], actions }) => `${vms.join(', ')}${vms.length > 0 && actions > vms.length ? ', …' : ''}`

/** @param {import('./types.js').PlanSummary} plan */
const stateOf = ({ state, progress }) => [badge(state), progress && !hasEnded(state) && state !== 'PENDING_APPROVAL' && h('p', { class: 'small' }, withPlans(progress.message))]

/** @param {View} view */
export function plansPage({ fleet }) {
  const plans = [...fleet.plans].sort((a, b) => Number(hasEnded(a.state)) - Number(hasEnded(b.state)))
  return [
    h('h1', {}, 'Plans'),
    h('p', { class: 'small' }, 'Policies and users propose plans. No VM migrates until an approver or a standing order has approved the plan.'),
    h('div', { class: 'card' }, plans.length === 0 ? h('p', { class: fleet.unread && 'warning' }, fleet.unread || 'No plan has been made yet.')
      : table(['Reason', 'VMs', 'State', 'Proposed by', 'Actions', 'Created'], plans.map((plan) => [planLink(plan.id, plan.reason || plan.id), vmsInWords(plan), stateOf(plan),
        plan.origins?.[0]?.person ?? plan.policy ?? plan.author ?? 'a user',
        `${plan.succeeded ? `${plan.succeeded} of ` : ''}${plan.actions}${plan.succeeded ? ' done' : ''}${plan.failed ? `, ${plan.failed} failed` : ''}`, time(plan.made_at)]))),
  ]
}
