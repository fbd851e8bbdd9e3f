// The client as clients/conformance tries it: worker.mjs work CAPSULE CONCURRENCY, or publish QUEUE.
import { AsyncLocalStorage } from 'node:async_hooks';
import { existsSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { ANY_TENANT, cancel, defineJob, emit, job, jobs, publish, publishBatch, schedule, signal as sendSignal, Reject, RetryAfter, Snooze, wait, work } from 'fairlead';

const say = (line) => process.stdout.write(`${JSON.stringify(line)}\n`);
let handled = 0;
const tenant = new AsyncLocalStorage();

const raise = (value) => { throw value; };
const oddities = [
  () => raise(undefined),
  () => raise(Symbol('odd')),
  () => raise(Object.create(null)),
  () => raise(new Proxy({}, { getPrototypeOf: raise, get: raise })),
  () => raise(Object.defineProperties(new Error(), { stack: { get: raise }, message: { get: raise } })),
  () => raise(Object.assign(new Reject(), { message: Symbol('odd') })),
  () => ({ get then() { return raise(1n); } }),
  (message) => { message.output = new Promise(() => {}); },
];

const reports = {
  ordinary: () => ({ output: { at: new Date('2026-01-02T03:04:05Z'), big: 12345678901234567890n }, cost: 12.5 }),
  impossible: () => ({ output: globalThis, progress: 'x'.repeat(2000), cost: -1 }),
  huge: () => ({ output: 'x'.repeat(5 << 20) }),
};

class Runner { // the client has a class of this name too
  static invoice_step() { throw new Error(`no invoice ${'x'.repeat(2000)}`, { cause: new Error('the root cause') }); }
}

// order returns what the payload asks for.
function order(data) {
  try {
    return Object(JSON.parse(data));
  } catch {
    return {};
  }
}

const around = (name) => async (message, next) => {
  if (!order(message.data).around) return next();
  say({ event: name });
  return next().finally(() => say({ event: `/${name}` }));
};

async function runUnnamed(message, { all = [], race, winner, plain_ms: ms, progress, checkpoint }) {
  if (ms) await sleep(ms);
  if (progress) message.progress = progress;
  while (checkpoint && !await message.shouldGiveWay()) await sleep(10);
  if (checkpoint) throw new Snooze(0);
  const first = race && await Promise.race(race.map((entries, index) => runSteps(message, entries).then(() => index)));
  for (const branch of all.map((entries) => runSteps(message, entries))) await branch;
  return winner ? first : undefined;
}

// runStep runs an entry of a payload's list of steps, as clients/conformance/steps_test.go describes.
async function runStep(message, { name, sleep_ms: nap, then_ms: then = nap, until, ms = 0, wait: waits, fail, nested, bytes, time, value, ...rest }) {
  if (name === undefined) return runUnnamed(message, rest);
  if (rest.timeout_ms !== undefined) return message.waitFor(name, { timeout: rest.timeout_ms });
  if (rest.to) return (await sendSignal(message.queue, name, value, { id: rest.to, key: message.key })).duplicate;
  if (until) return message.sleepUntil(name, new Date(until));
  if (nap !== undefined) return message.sleep(name, message.snoozes ? then : nap);
  const result = await message.step(name, async () => {
    say({ event: 'step', seq: message.seq, id: name });
    await sleep(ms);
    while (waits && message.attempt + message.snoozes === 1 && !await message.shouldGiveWay()) await sleep(10);
    if (fail && message.attempt === 1) throw new Error('as asked');
    if (nested) await message.step('inner', () => null);
    if (bytes) return 'x'.repeat(bytes);
    return time ? new Date() : value;
  }, { cost: rest.cost, used: rest.used && Number });
  return time ? typeof result === 'string' : result;
}

async function runSteps(message, steps) {
  const results = [];
  for (const entry of steps) results.push(await runStep(message, entry).catch((error) => (entry.swallow ? null : raise(error))));
  return results;
}

async function followUp(queue, data) {
  await publish(queue, data, { delay: '1h' });
  await publishBatch(queue, [{ data, delay: '1h' }]);
  await emit('followed', data);
}

const number = { '~standard': { version: 1, validate: (value) => (typeof value === 'number' ? { value } : { issues: [{ message: 'no number' }] }) } };

function runTyped(message, context, flaw) {
  const options = { payload: { input: number }, output: { output: number }, last: { retry: { maxAttempts: 1 } } }[flaw];
  return defineJob(message.queue, message.kind, options).handle(() => (flaw === 'last' ? raise(new Error('as asked')) : 'text'))(message, context);
}

const child = { quiet: true };
const calls = {
  publish: ({ queue }, options) => publish(queue, child, { kind: 'publish', delay: '1h', ...options }),
  named: ({ queue }, options) => publish(queue, child, { kind: 'named', id: 'named', delay: '1h', ...options }),
  batch: async ({ queue }, options) => {
    for (const { error } of await publishBatch(queue, Array(2).fill({ data: child, kind: 'batch', delay: '1h' }), options)) if (error) throw error;
  },
  emit: (_, options) => emit('followed', child, options),
  signal: ({ queue, seq }, options) => sendSignal(queue, 'go', true, { seq, ...options }),
  job: ({ queue, seq }, options) => job(queue, { seq }, options),
  jobs: ({ queue }, options) => jobs(queue, { kind: 'ended', ...options }).next(),
  wait: ({ queue }, options) => wait(queue, { id: 'ended' }, options),
  cancel: ({ queue }, options) => cancel(queue, { id: 'unwanted' }, options),
  schedule: ({ queue }, options) => schedule(queue, 'leap', '', { cron: '0 0 29 2 *', ...options }),
};

// makeCalls calls the agent as clients/conformance/outages_test.go describes.
async function makeCalls(message, { call, before = 0, gate, times = 1, socket }) {
  for (let n = 0; n < before; n++) await calls[call](message, { socket });
  say({ event: 'ready', seq: message.seq });
  while (gate && !existsSync(gate)) await sleep(10);
  say({ event: 'calling', seq: message.seq });
  for (let n = 0; n < times; n++) await calls[call](message, { socket });
}

function onError(error, message) {
  const texts = (one) => (one ? [one.message, ...[one.cause, ...one.errors ?? []].flatMap(texts)] : []);
  if (message) say({ event: 'failed', seq: message.seq, key: message.key, error: texts(error).join(': ') });
}

async function handle(message, { signal }) {
  const { seq, attempt, key, priority, queue, id, kind, lock, lockLimit, fence, headers, contentType, data } = message;
  const { ms, fail, after_ms: after, quiet, busy_ms: busy, cleanup_ms: cleanup, odd, hang, report, remember } = order(data);
  const inherited = tenant.getStore();
  if (remember) tenant.enterWith(key);
  if (!quiet) {
    const content = { headers, content_type: contentType, data_base64: data.toString('base64') };
    say({ event: 'start', seq, attempt, key, priority, queue, id, kind, lock, lock_limit: lockLimit, fence, ...content });
  }
  if (busy) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, busy);
  if (odd !== undefined) return oddities[odd % oddities.length](message);
  if (hang) await new Promise(() => {});
  Object.assign(message, reports[order(data).reports]?.());
  if (report) Object.assign(message, { progress: 'half', output: message.cost, cost: 1000 });
  if (order(data).steps) message.output = await runSteps(message, order(data).steps);
  if (order(data).follow_up) await followUp(queue, 'x'.repeat(order(data).follow_up));
  if (order(data).typed) await runTyped(message, { signal }, order(data).typed);
  if (order(data).call) await makeCalls(message, order(data));
  if (ms) {
    await sleep(ms, undefined, { signal }).catch(() => say({ event: 'revoked', seq }));
    if (signal.aborted) await sleep(cleanup);
  }
  if (order(data).crash) process.kill(process.pid, 'SIGKILL');
  const wrapped = (cause) => (order(data).wrap ? new AggregateError([new Error('a step failed', { cause })]) : cause);
  if (fail === 'deep') Runner.invoice_step();
  if (fail === 'reject') throw wrapped(new Reject('bad'));
  if (fail === 'snooze' && attempt + message.snoozes === 1) throw wrapped(new Snooze(after, 'throttled', { scope: order(data).scope ?? 'key' }));
  if (fail === 'later') throw new RetryAfter(after);
  if (fail === 'error' || (fail === 'once' && attempt === 1)) throw new Error('as asked');
  handled++;
  if (!quiet) say({ event: 'end', seq, revoked: signal.aborted, key, inherited, remembered: tenant.getStore() });
}

const [command, name, concurrency] = process.argv.slice(2);
if (command === 'work') {
  const options = { concurrency: Number(concurrency), abandonAfter: 1000, middleware: [around('outer'), around('inner')] };
  if (process.env.FAIRLEAD_TEST_PREFETCH) options.prefetch = Number(process.env.FAIRLEAD_TEST_PREFETCH);
  if (process.env.FAIRLEAD_TEST_HOOK) Object.assign(options, { onError, allFailures: true });
  const kinds = process.env.FAIRLEAD_TEST_KINDS?.split(',');
  const handlers = kinds ? Object.fromEntries(kinds.map((kind) => [kind, (message) => { message.output = kind; }])) : handle;
  await Promise.all(name.split('+').map((capsule) => work(capsule, handlers, options)));
  say({ event: 'stopped', handled });
} else if (command === 'list') {
  for await (const { state } of jobs(name)) console.log(state);
} else if (command === 'kind') {
  for await (const { kind } of jobs(name, { kind: process.argv[4] })) console.log(kind);
} else if (command === 'lock') {
  await publishBatch(name, [{ data: '', lock: process.argv[4], lockLimit: 2 }]);
  await schedule(name, 'tick', '', { every: 1000, dedup: 'unfinished', lock: process.argv[4], lockLimit: 3 });
} else if (command === 'locks') {
  for await (const { lock, lockLimit, heldBack } of jobs(name)) console.log(`${lock} ${lockLimit} ${heldBack?.holder ?? 0}`);
} else if (command === 'find') {
  const id = process.argv[4];
  const keysOf = (found) => found.map(({ key }) => key || '-').sort().join() || 'none';
  const unknown = (error) => (error.code === 'unknown_job' && error.message.split('without a tenant').length === 2 ? 'unknown' : error);
  const list = async (options) => {
    const found = [];
    for await (const one of jobs(name, options)) found.push(one);
    return keysOf(found);
  };
  const calls = { job: (ref) => job(name, ref).then((one) => keysOf([one]), unknown), wait: (ref) => wait(name, ref).then((one) => keysOf([one]), unknown), jobs: list };
  for (const [verb, call] of Object.entries(calls)) {
    const nulls = new Set([await call({ id, key: null }), await call({ id, key: undefined })]);
    console.log(verb, await call({ id }), [...nulls].join('/'), await call({ id, key: ANY_TENANT }));
  }
} else if (command === 'withdraw') {
  for (const id of process.argv.slice(4)) {
    await publish(name, '', { id });
    await cancel(name, { id });
    console.log((await job(name, { id })).state);
  }
} else if (command === 'crowd') {
  const [queue, first] = name.split(':');
  const waits = Array.from({ length: Number(concurrency) }, async (_, n) => (await wait(queue, { id: Number(first) + n })).output === `${Number(first) + n}`);
  await wait(queue, { id: first }, { timeout: 2000 });
  say({ event: 'waiting' });
  say({ event: 'stopped', handled: (await Promise.all(waits)).filter(Boolean).length });
} else if (command === 'follow') {
  const [first, second] = [{ id: 'first', key: 'a&b' }, { id: 'second', key: 'a&b' }];
  await publishBatch(name, [{ ...first, data: { report: true, ms: 300 }, cost: 7, timeout: '1m' }, { ...second, data: '', delay: '1h' }]);
  await cancel(name, second);
  const { state, output } = await wait(name, first);
  console.log(`${state} ${(await job(name, second)).state} ${output}`);
} else {
  for await (const line of createInterface(process.stdin)) {
    const { data_base64: data = '', delay_ms: delay, content_type: contentType, lock_limit: lockLimit, ...options } = JSON.parse(line);
    const { seq, duplicate, code: error } = await publish(name, Buffer.from(data, 'base64'), { ...options, delay, contentType, lockLimit }).catch((refused) => refused);
    say({ seq, duplicate, error });
  }
}
