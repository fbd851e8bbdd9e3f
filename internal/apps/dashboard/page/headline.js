// The rule of the headline: it shows every cause that still acts, in a stable order, and a paused cause as paused. These functions are pure.
/** @import { Cause, Overview, Queue } from './types.js' */

/** How long a cause must act before it is shown. A pause is shown at once. */
const SETTLE_MS = 5000;
/** How many causes of each sort are named. */
export const MOST_NAMED = 3;

/** @typedef {Omit<Cause, 'since' | 'shown'>} Found */

/** A kind or a tenant is the same cause whether it acts or is paused. @type {(cause: Found) => string} */
export const idOf = ({ type, queues, name, pause }) => JSON.stringify([type, type === 'capsule' ? '' : queues[0], name ?? Boolean(pause)]);
/** @type {(cause: Found) => string} */
export const sortOf = ({ type, pause }) => (pause ? `paused ${type}` : type);
/** @type {(a: Found, b: Found) => number} */
const byName = (a, b) => idOf(a).localeCompare(idOf(b));

/** @type {(overview: Overview) => Found[]} */
const failingCapsules = ({ status: { agent, capsules, peers } }) => [
  ...capsules.map((c) => ({ agent, capsule: c.name, failing: c.failing, queues: c.queues.map((q) => q.name) })), ...peers,
].filter((c) => c.failing).map((c) => ({ type: 'capsule', queues: c.queues, name: `${c.capsule} of agent ${c.agent}` }));

/** The pauses come last, so that they replace the same causes that still seem to act. @type {(overview: Overview, queue: Queue) => Found[]} */
function causesIn(overview, queue) {
  const { other_culprits: others = [], paused_keys: pausedKeys = [], paused_keys_total: pausedTotal } = overview.causes[queue.name];
  const noisy = queue.tenants.filter((tenant) => tenant.noisy);
  const [moreNoisy, morePaused] = [queue.noisy.tenants - noisy.length, pausedTotal - pausedKeys.length];
  return /** @type {Found[]} */ ([
    ...[queue.culprit, ...others].map((culprit) => culprit && { type: 'kind', name: culprit.kind, says: culprit.says }),
    ...noisy.map(({ key }) => ({ type: 'tenant', name: key })),
    moreNoisy > 0 && { type: 'tenant', unlisted: moreNoisy },
    queue.pause && { type: 'queue', name: queue.name, pause: queue.pause },
    ...(queue.paused_kinds ?? []).map((pause) => ({ type: 'kind', name: pause.kind, pause })),
    ...pausedKeys.map((pause) => ({ type: 'tenant', name: pause.key, pause })),
    morePaused > 0 && { type: 'tenant', unlisted: morePaused, pause: {} },
  ].flatMap((cause) => (cause ? [{ ...cause, queues: [queue.name] }] : [])));
}

/**
 * Returns the causes after another overview. Those that were shown keep their order, and new ones follow them.
 * Without earlier causes, the page has just opened. It then shows all at once, because its reader has come for them.
 * @type {(before: Cause[] | undefined, overview: Overview) => Cause[]}
 */
export function follow(before, overview) {
  const now = Date.parse(overview.at);
  const all = [...failingCapsules(overview), ...overview.queues.flatMap((queue) => causesIn(overview, queue))];
  const earlier = new Map(before?.map((cause, place) => [idOf(cause), { ...cause, place }]));
  const causes = [...new Map(all.map((cause) => [idOf(cause), cause]))].map(([id, cause]) => {
    const old = earlier.get(id);
    const since = old && !old.pause ? old.since : before ? now : -Infinity;
    const shown = Boolean(cause.pause) || now - since >= SETTLE_MS;
    return { cause: { ...cause, since, shown }, place: shown && old?.shown ? old.place : earlier.size };
  });
  return causes.sort((a, b) => a.place - b.place || byName(a.cause, b.cause)).map(({ cause }) => cause);
}

/** Names the first few causes of each sort, but the latest of the pauses. The others are counted. @type {(causes: Cause[]) => { named: Cause[], counted: Cause[] }} */
export function pick(causes) {
  const shown = causes.filter((cause) => cause.shown);
  /** @type {(cause: Cause) => number} */
  const pausedAt = ({ pause }) => Date.parse(pause?.at ?? '') || 0;
  const sorts = Map.groupBy(shown.filter((cause) => !cause.unlisted), sortOf);
  const named = new Set([...sorts.values()].flatMap((sort) => sort.toSorted((a, b) => pausedAt(b) - pausedAt(a)).slice(0, MOST_NAMED)));
  return { named: shown.filter((cause) => named.has(cause)), counted: shown.filter((cause) => !named.has(cause)) };
}
