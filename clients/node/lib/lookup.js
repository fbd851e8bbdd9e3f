'use strict';
// Finding, awaiting, cancelling and purging jobs.
const { performance, sleep } = require('./clock.js');
const { FairleadError } = require('./errors.js');
const { call, outage } = require('./outages.js');
const { call: callOnce, duration, pathOf, pools, queuePath } = require('./socket.js');
const { ANY_TENANT, bytesOf, milliseconds, refuseOptions, tenantFilter, text, trimId } = require('./values.js');
const { ask } = require('./waits.js');

/** @typedef {import('../index.js').Job} Job */
/** @typedef {Record<string, string>} Query */
/** @typedef {{ socket?: string, signal?: AbortSignal, send?: typeof call }} Route a wait sends once, because it has its own timeout */

const ENDED = new Set(['done', 'dead', 'cancelled', 'expired', 'evicted', 'purged', 'replaced']);
const LONGEST_REQUEST = 45_000; // ms: less than a connection's patience
const SHORTEST_ROUND = 500; // ms between requests that come back early
const NO_KEY = "Without a key, only a job without a tenant matches: pass the tenant's key, or ANY_TENANT";

/** @type {typeof import('../index.js').job} */
async function job(queue, ref, { payload, socket, ...unknown } = {}) {
  refuseOptions('job', unknown);
  const named = lookupReference(queue, ref);
  return matching(named, readJob(await lookUp(queue, { ...selector(named), ...given({ payload: payload || undefined }) }, { socket })));
}

/** @type {typeof import('../index.js').jobs} */
async function* jobs(queue, options = {}) {
  const { state, key, id, kind, payload, socket, ...unknown } = options;
  refuseOptions('jobs', unknown);
  /** @type {Query} */
  const query = { ...given({ state, id, kind, payload: payload || undefined }), ...('key' in options && tenantFilter(key)) };
  do {
    const page = await get(queue, query, { socket });
    yield* page.jobs.map(readJob);
    query.after = page.next;
  } while (query.after);
}

/** @type {typeof import('../index.js').wait} */
async function wait(queue, ref, { timeout, signal, socket, ...unknown } = {}) {
  refuseOptions('wait', unknown);
  const end = performance.now() + milliseconds(timeout ?? Infinity);
  if (Number.isNaN(end)) throw new TypeError(`timeout is ${timeout}: write milliseconds, or text such as '5m'`);
  let named = lookupReference(queue, ref);
  /** @type {Job | undefined} */
  let found;
  let failure;
  const outlasts = outage(pathOf(socket), 'always');
  do {
    const asked = performance.now();
    // The first round only finds the job, so that later ones stay with it.
    const first = !found;
    const query = selector(named);
    const round = first ? query : { ...query, wait: duration(Math.max(Math.min(end - asked, LONGEST_REQUEST), 0)) };
    try {
      found = matching(named, readJob(await ask(queue, round, { socket, signal }, () => lookUp(queue, round, { socket, signal, send: callOnce }))));
      if (first) named = selector(lookupReference(queue, found));
      failure = undefined;
    } catch (error) {
      if (first && error instanceof FairleadError && error.code === 'unknown_job') throw explained(error, query);
      if (!(error instanceof FairleadError) || signal?.aborted || error.code === 'forbidden' || Number(error.status) < 500) throw error;
      if (first && error.code !== 'overloaded' && !await outlasts(error)) throw error;
      if (!failure) console.error(`fairlead: ${error.message}; still waiting for job ${query.seq ?? query.id} of ${queue}`);
      failure = error;
    }
    if (found?.ended) break;
    if (!first || failure) await sleep(Math.max(Math.min(asked + SHORTEST_ROUND, end) - performance.now(), 0), undefined, { signal });
  } while (performance.now() < end);
  if (failure || !found) throw failure; // the job in hand may be stale
  return found;
}

/** @type {typeof import('../index.js').cancel} */
async function cancel(queue, ref, { socket, ...unknown } = {}) {
  refuseOptions('cancel', unknown);
  let named;
  try {
    named = reference(queue, ref);
    // The agent cancels by a seq alone. A job's key and id never change, so a lookup can check them first.
    if (named.seq && ('key' in named || 'id' in named)) await job(queue, named, { socket });
  } catch (error) {
    if (error instanceof FairleadError && error.code === 'unknown_job') return false;
    throw error;
  }
  const body = JSON.stringify(named.seq ? { seq: Number(named.seq) } : named);
  const { waiting, running } = JSON.parse(await call(pathOf(socket), { pool: pools.publish, method: 'POST', path: `${queuePath(queue)}/jobs/cancel`, body }));
  return waiting + running > 0;
}

/** @type {typeof import('../index.js').purge} */
async function purge(queue, { socket, ...unknown } = {}) {
  refuseOptions('purge', unknown);
  return JSON.parse(await call(pathOf(socket), { pool: pools.publish, method: 'POST', path: `${queuePath(queue)}/jobs/purge` })).removed;
}

/** @type {(options: object) => Query} */
const given = (options) => Object.fromEntries(
  Object.entries(options).filter(([, value]) => value !== undefined && value !== null).map(([name, value]) => [name, text(value, name)]),
);

/** @type {(message: string) => FairleadError} */
const unknownJob = (message) => new FairleadError('unknown_job', message, { status: 404 });

/**
 * Returns the seq, id and key that a reference has. A receipt, a job and a message also have a queue, and name no job in any other.
 * @type {(queue: string, ref: import('../index.js').JobRef) => Query}
 */
function reference(queue, ref) {
  const { seq, id, key, queue: own } = Object(typeof ref === 'object' ? ref : { seq: ref });
  if (own && `${own}` !== `${queue}`) throw unknownJob(`the reference names a job of queue ${own}, not of ${queue}`);
  if (/^[1-9]\d*$/.test(`${seq}`)) return given({ seq, id: id === '' ? undefined : id, key });
  if (!seq && (id ?? '') !== '') return given({ id, key });
  throw new TypeError('name a job either by its seq (1 or more) or by { id, key }; a delayed job has no seq yet');
}

/**
 * Like `reference`, but always says in which tenants to search for an id, because the agent's default is all of them.
 * @type {(queue: string, ref: import('../index.js').LookupRef) => Query}
 */
function lookupReference(queue, ref) {
  const { key, ...rest } = Object(ref);
  const named = reference(queue, key === ANY_TENANT ? rest : /** @type {import('../index.js').JobRef} */ (ref));
  return named.seq ? named : { ...named, ...tenantFilter(key) };
}

/**
 * Adds to an `unknown_job` that the lookup has not searched the tenants, if that is so.
 * @type {(error: FairleadError, query: Query) => FairleadError}
 */
const explained = (error, { key }) => (key === '' && !error.message.includes(NO_KEY) ? unknownJob(`${error.message}. ${NO_KEY}`) : error);

/**
 * Returns the members of a reference that the agent takes in a lookup. `matching` checks the others.
 * @type {(named: Query) => Query}
 */
const selector = (named) => (named.seq ? { seq: named.seq } : named);

/**
 * Returns the job that a seq has selected, unless its key or id differs from the reference's. Sequences are easy to guess.
 * @type {(named: Query, found: Job) => Job}
 */
function matching({ seq, id, key }, found) {
  if (!seq || ((key === undefined || key === found.key) && (id === undefined || trimId(id) === (found.id ?? '')))) return found;
  throw unknownJob(`queue ${found.queue} has no job ${seq} with this key and id`);
}

/** @type {(queue: string, query: Query, route: Route) => Promise<any>} */
async function get(queue, { seq, ...query }, { socket, signal, send = call }) {
  const path = `${queuePath(queue)}/jobs${seq ? `/${seq}` : ''}?${new URLSearchParams(query)}`;
  try {
    return JSON.parse(await send(pathOf(socket), { pool: query.wait ? pools.work : pools.publish, path, signal }));
  } catch (error) {
    signal?.throwIfAborted();
    throw error;
  }
}

/** @type {(queue: string, query: Query, route: Route) => Promise<any>} */
async function lookUp(queue, query, route) {
  const answer = await get(queue, query, route);
  const found = query.seq ? answer : answer.jobs[0];
  if (found) return found;
  throw explained(unknownJob(`no job has the id ${JSON.stringify(query.id)}: ${answer.note ?? 'check the id and the key'}`), query);
}

/** @type {(answer: any) => Job} */
function readJob({ data, data_base64: base64, ...answer }) {
  const found = { ...(answer.lock && { lockLimit: 1 }), ...rename(answer), attempts: (answer.attempts ?? []).map(rename), ended: ENDED.has(answer.state) };
  if (answer.steps) found.steps = answer.steps.map(rename);
  if (answer.waiting_for) found.waitingFor = answer.waiting_for.map(rename);
  const bytes = bytesOf({ data, data_base64: base64 });
  return bytes ? { ...found, data: bytes } : found;
}

/**
 * Gives an object's own members camel-case names and Dates. The values of progress and output stay as they are.
 * @type {(answer: object) => any}
 */
const rename = (answer) => Object.fromEntries(Object.entries(answer).map(([name, value]) => [
  name.replace(/_(.)/g, (_, letter) => letter.toUpperCase()),
  /(^|_)(at|until)$/.test(name) ? new Date(value) : value,
]));

module.exports = { ENDED, cancel, job, jobs, purge, reference, wait };
