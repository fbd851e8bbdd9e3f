import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { afterEach, beforeEach, test } from 'node:test';
import { ANY_TENANT, cancel, defineJob, job, jobs, publish, publishBatch, signal, Snooze, wait } from 'fairlead';
import { FakeAgent, message } from 'fairlead/testing';

let agent;
beforeEach(async () => { agent = await new FakeAgent({ maxAttempts: 2 }).start(); });
afterEach(() => agent.stop());

test('a job tells its story', async () => {
  const published = await publish('q', { n: 1 }, { key: 42, id: 17, cost: 1200 });
  assert.equal((await wait('q', published, { timeout: 10 })).ahead, 0);
  await assert.rejects(wait('q', published, { signal: AbortSignal.timeout(10) }), { name: 'TimeoutError' });
  const ended = wait('q', { id: '17', key: 42 });
  await agent.work('q', (got) => {
    if (got.snoozes === 0) throw new Snooze('1m 30s', { scope: 'key' });
    if (got.attempt === 1) throw new Error('é'.repeat(5000));
    got.output = { summed_at: got.json().n + got.cost };
    got.cost = 0;
  }, { onError: () => {} });
  const { state, attempt, output, attempts: [{ error, startedAt }] } = await ended;
  assert.deepEqual([state, attempt, output], ['done', 2, { summed_at: 1201 }]);
  assert.match(error, /^Error: é+\n +at .*jobs.test.mjs/);
  assert.ok(Buffer.byteLength(error) <= 4096 && startedAt instanceof Date);
  const [snoozed, , done] = agent.settled;
  assert.deepEqual([snoozed.delay, snoozed.scope, done.cost], ['90000ms', 'key', 0]);
});

test('duplicates, replacements and cancellations', async () => {
  const results = await publishBatch('q', ['x', 'x', 'y'].map((key) => ({ data: '', id: 'a', key })));
  assert.deepEqual(results.map(({ duplicate }) => duplicate), [false, true, false]);
  await publish('q', '', { id: 'a', key: 'x', replace: true });
  assert.equal(await cancel('q', { id: 'a', key: 'y' }), true);
  assert.equal(await cancel('q', results[2]), false);
  await publish('q', '', { id: 'a', key: 'y' });
  const states = [];
  for await (const { state } of jobs('q')) states.push(state);
  assert.deepEqual(states, ['replaced', 'cancelled', 'waiting', 'waiting']);
  await assert.rejects(job('q', { id: 'b' }), { code: 'unknown_job' });
});

test('a bad line of a batch fails alone', async () => {
  const results = await publishBatch('q', [{ data: '', priority: 'urgent' }, { data: '', priority: 'HIGH' }]);
  assert.deepEqual(results.map(({ error }) => error?.code), ['bad_request', undefined]);
  await assert.rejects(publishBatch('q', [{ data: '' }, { data: '', prio: 1 }]), /messages\[1\].*prio/);
  assert.deepEqual(agent.waiting.map(({ priority }) => priority), [0]);
});

test('a stored error reaches the handler from deep in a library, unless the app has set its own limit', async (t) => {
  const library = (depth) => (depth ? library(depth - 1) : assert.fail('deep'));
  const invoice = () => library(20);
  const names = async () => {
    await publish('q', '');
    await agent.work('q', invoice, { onError: () => {} });
    return /at invoice /.test(agent.settled.at(-1).stack);
  };
  assert.equal(await names(), true);
  const before = Error.stackTraceLimit;
  t.after(() => { Error.stackTraceLimit = before; });
  Error.stackTraceLimit = 5;
  assert.equal(await names(), false);
});

test('a middleware that does not await next() cannot ack a failed job', async () => {
  const published = await publish('q', '');
  const middleware = [(_, next) => { next(); }];
  await agent.work('q', () => Promise.reject(new Error('late')), { middleware, onError: () => {} });
  assert.equal((await job('q', published)).state, 'dead');
  const forgiven = await publish('q', '');
  await agent.work('q', () => Promise.reject(new Error('late')), { middleware: [async (_, next) => { try { await next(); } catch { /* done */ } }] });
  assert.equal((await job('q', forgiven)).state, 'done');
});

test('a handler that returns at its time limit has failed', async () => {
  const published = await publish('q', '', { timeout: 20 });
  await agent.work('q', (_, { signal }) => once(signal, 'abort'));
  assert.deepEqual((await job('q', published)).attempts.map(({ error }) => error), ['timeout', 'timeout']);
});

test('verdicts count from another copy of the package, but do not hide a failure', async () => {
  const other = { exports: {} };
  const file = new URL('../lib/errors.js', import.meta.url);
  new Function('exports', 'require', readFileSync(file, 'utf8'))(other.exports, createRequire(file));
  const thrown = [new other.exports.Snooze(9, 'busy'), new AggregateError([new Snooze(9), new Error('a bug')]), new other.exports.Reject('bad')];
  await publish('q', '');
  await agent.work('q', () => { throw thrown.shift(); }, { onError: () => {} });
  assert.deepEqual(agent.settled.map(({ result, reason }) => `${result} ${reason}`), ['snooze busy', 'nack AggregateError', 'reject bad']);
  assert.match(agent.settled[1].stack, /Contains Error: a bug/);
});

// Node aborts if the program exits while the helper thread closes a request.
test('no request is open when work resolves', async () => {
  const { pools } = createRequire(import.meta.url)('../lib/socket.js');
  await publish('q', '');
  await agent.work('q', () => {});
  assert.deepEqual(Object.values(pools.work.sockets).flat().filter((socket) => socket.parser), []);
});

test('many wait at an agent without shared waits', async () => {
  const published = await publishBatch('q', Array(40).fill({ data: '' }));
  const waits = Promise.all(published.map((one) => wait('q', one)));
  await wait('q', published[0], { timeout: 100 });
  await agent.work('q', () => {});
  assert.ok((await waits).every(({ state }) => state === 'done'));
});

test('ordinary values are outputs', async () => {
  const published = await publish('q', '');
  await agent.work('q', (got) => Object.assign(got, { cost: 12.5, output: new Map([['all', new Set([1n, new RangeError('no')])]]) }));
  assert.deepEqual([(await job('q', published)).output, agent.settled[0].cost], [{ all: ['1', { name: 'RangeError', message: 'no' }] }, 13]);
});

test('what a handler reports is checked', () => {
  const made = message({ a: 1 }, { priority: 'low' });
  assert.deepEqual([made.json(), structuredClone(made).priority], [{ a: 1 }, 2]);
  for (const [name, wrong] of [['cost', -1], ['cost', NaN], ['progress', 'x'.repeat(1024)], ['progress', globalThis], ['output', Promise.resolve()]]) {
    assert.throws(() => { made[name] = wrong; }, new RegExp(name));
  }
  assert.throws(() => new Snooze('30'), /add a unit/);
});

test('cancel reports that it has found a running job', async () => {
  const { seq } = await publish('q', '');
  let found;
  await agent.work('q', async () => { found = await cancel('q', seq); });
  assert.deepEqual([found, (await job('q', seq)).state], [true, 'cancelled']);
});

test('every member of a reference must match its job', async () => {
  const published = await publish('q', 'x', { key: 'acme', id: 'd17' });
  const { seq } = published;
  const definition = defineJob('q', 'k');
  for (const wrong of [{ seq, key: 'globex' }, { seq, key: '' }, { seq, id: 'd18' }, { seq, key: 'acme', id: 'd18' }, { ...published, queue: 'other' }, { queue: 'other', key: 'acme', id: 'd17' }]) {
    const notFound = { code: 'unknown_job', status: 404, message: /^(?!.*acme)/ };
    await assert.rejects(job('q', wrong, { payload: true }), notFound);
    await assert.rejects(definition.result(wrong, { timeout: 0 }), notFound);
    await assert.rejects(signal('q', 'go', true, wrong), notFound);
    await assert.rejects(agent.signal('q', 'go', true, wrong), notFound);
    assert.throws(() => agent.timeOut('q', 'go', wrong), notFound);
    await Promise.all(Array.from({ length: 20 }, () => assert.rejects(wait('q', wrong, { timeout: 0 }), notFound))); // some share a connection
    assert.equal(await cancel('q', wrong), false);
  }
  for (const right of [published, await job('q', seq), { seq, key: 'acme', id: ' d17 ' }, { seq, key: undefined, id: '' }]) {
    assert.equal((await wait('q', right, { timeout: 0 })).state, 'waiting');
    assert.equal((await signal('q', 'go', true, right)).seq, seq);
  }
  assert.equal(await cancel('q', { ...published, id: 'd17' }), true);
});

test('a wait on a shared connection also needs the key, and only lookups take ANY_TENANT', async () => {
  await publish('q', 'x', { key: 'acme', id: 'may' });
  const waits = Array.from({ length: 20 }, () => wait('q', { id: 'may' }, { timeout: 0 }));
  await Promise.all(waits.map((one) => assert.rejects(one, { code: 'unknown_job', message: /without a tenant/ })));
  await assert.rejects(cancel('q', { id: 'may', key: ANY_TENANT }), TypeError);
  await assert.rejects(publish('q', 'x', { key: ANY_TENANT }), TypeError);
});
