import assert from 'node:assert/strict';
import { once } from 'node:events';
import http from 'node:http';
import { afterEach, beforeEach, test } from 'node:test';
import { FairleadError, publish, Reject, RetryAfter, work } from 'fairlead';
import { FakeAgent } from 'fairlead/testing';

let agent;
beforeEach(async () => { agent = await new FakeAgent({ lease: 300 }).start(); });
afterEach(() => agent.stop());

const results = () => agent.settled.map(({ message, result }) => `${message.data} ${result}`);

// A gate holds handlers up until it is opened.
function gate() {
  const it = {};
  it.opened = new Promise((resolve) => { it.open = resolve; });
  return it;
}

// begin starts a worker that the test ends with stop().
function begin(handler, options) {
  const controller = new AbortController();
  const problems = [];
  const working = work('jobs', handler, { signal: controller.signal, onError: (problem) => problems.push(problem), ...options });
  return { problems, working, stop: () => { controller.abort(); return working; } };
}

test('nothing waits behind a slow job, and each is settled as it ends', async () => {
  const slow = gate();
  for (let i = 0; i < 11; i++) await publish('jobs', i ? `quick ${i}` : 'slow');
  const worker = begin(({ data }) => `${data}` === 'slow' && slow.opened, { concurrency: 2 });
  await agent.until(() => agent.settled.length === 10);
  assert.deepEqual(results().toSorted(), Array.from({ length: 10 }, (_, i) => `quick ${i + 1} ack`).toSorted());
  slow.open();
  await agent.until(() => agent.settled.length === 11);
  await worker.stop();
});

test('a worker takes what it has handlers for, and leaves the rest to others', async () => {
  const held = gate();
  let most = 0;
  await publish('jobs', '0');
  const busy = begin(() => { most = Math.max(most, agent.running.size); return held.opened; }, { concurrency: 3 });
  await agent.until(() => agent.running.size === 1 && agent.pulls.size === 1);
  for (let i = 1; i < 6; i++) agent.publish('jobs', `${i}`, {}); // nobody notices these before the next one
  await publish('jobs', '6');
  await agent.until(() => agent.running.size === 3);
  const idle = begin(() => {}, { concurrency: 1 });
  await agent.until(() => agent.settled.length === 4);
  assert.deepEqual(results(), ['3 ack', '4 ack', '5 ack', '6 ack']);
  assert.equal(most, 3);
  held.open();
  await Promise.all([busy.stop(), idle.stop()]);
  assert.equal(agent.settled.length, 7);
});

test('the lease of what runs is extended', async (t) => {
  let extensions = 0;
  const long = gate();
  t.mock.method(agent, 'settle', function settle(settlement) {
    if (settlement.result === 'extend' && ++extensions === 3) long.open();
    return FakeAgent.prototype.settle.call(this, settlement);
  });
  await publish('jobs', 'long');
  await agent.work('jobs', () => long.opened);
  assert.deepEqual(results(), ['long ack']);
});

test('what a handler throws says what becomes of the message', async () => {
  const thrown = { failed: new TypeError('boom'), text: 'a text', none: undefined, later: new RetryAfter(5000, 'busy'), bad: new Reject('malformed') };
  for (const name in thrown) await publish('jobs', name);
  const told = [];
  await agent.work('jobs', ({ data, attempt }) => {
    if (attempt === 1) throw thrown[data];
  }, { concurrency: 1, onError: (problem, message) => told.push([`${message.data}`, problem]) });
  const first = agent.settled.filter(({ message }) => message.attempt === 1).map(({ message, result, reason, delay }) => [`${message.data}`, result, reason, delay]);
  assert.deepEqual(first, [
    ['failed', 'nack', 'TypeError: boom', ''], ['text', 'nack', 'a text', ''], ['none', 'nack', 'undefined', ''],
    ['later', 'nack', 'busy', '5000ms'], ['bad', 'reject', 'malformed', ''],
  ]);
  assert.deepEqual(told.map(([name]) => name), ['failed', 'text', 'none']);
  assert.deepEqual(agent.dead.map(({ data }) => `${data}`), ['bad']);
  for (const wrong of [-Infinity, NaN, Infinity, 'soon']) assert.throws(() => new RetryAfter(wrong), RangeError);
});

test('a thousand failures with long reasons are told in requests that the agent takes, without a warning', async (t) => {
  const [all, sizes, warnings] = [gate(), [], []];
  agent.server.on('request', ({ headers }) => sizes.push(Number(headers['content-length'] ?? 0)));
  const warned = (warning) => warnings.push(warning);
  process.on('warning', warned);
  t.after(() => process.off('warning', warned));
  for (let i = 0; i < 1000; i++) agent.publish('jobs', '', {});
  let running = 0;
  const stop = new AbortController();
  const others = Array.from({ length: 11 }, () => work('others', () => {}, { signal: stop.signal }));
  await agent.work('jobs', async ({ attempt }) => {
    if (++running === 1000) all.open();
    await all.opened;
    if (attempt === 1) throw new Error('\u0001'.repeat(2000));
  }, { concurrency: 1000, onError: () => {} });
  stop.abort();
  await Promise.all(others);
  assert.ok(Math.max(...sizes) < 4 << 20, `${Math.max(...sizes)} bytes`);
  assert.deepEqual(warnings, []);
});

test('a mistake in onError does not end the worker', async (t) => {
  const printed = t.mock.method(console, 'error', () => {});
  await publish('jobs', 'fails');
  await publish('jobs', 'fails later');
  await agent.work('jobs', ({ data, attempt }) => {
    if (attempt === 1) throw new Error(`${data}`);
  }, { onError: (problem) => (problem.message === 'fails' ? missing.property : Promise.reject(problem)) });
  assert.deepEqual(results().toSorted(), ['fails ack', 'fails later ack', 'fails later nack', 'fails nack']);
  assert.equal(printed.mock.callCount(), 4);
});

test('what is not known to be done is asked again', async (t) => {
  let deaf = 3;
  t.mock.method(agent, 'settle', function settle(settlement) {
    return settlement.result === 'ack' && deaf-- > 0 ? 'unavailable' : FakeAgent.prototype.settle.call(this, settlement);
  });
  await publish('jobs', '1');
  await publish('jobs', '2');
  let runs = 0;
  await agent.work('jobs', () => { runs++; });
  assert.deepEqual(results().toSorted(), ['1 ack', '2 ack']);
  assert.equal(runs, 2);
});

test('a killed agent that comes back finds what still runs', async (t) => {
  const job = gate();
  let runs = 0;
  agent.lease = 3600_000; // so that an extension is not one by the clock
  await publish('jobs', 'long');
  const worker = begin(() => { runs++; return job.opened; });
  await agent.until(() => agent.running.size === 1);
  await agent.stop();
  const extended = new Promise((resolve) => {
    t.mock.method(agent, 'settle', function settle(settlement) {
      if (settlement.result === 'extend') resolve();
      return FakeAgent.prototype.settle.call(this, settlement);
    });
  });
  await agent.start();
  await extended;
  await agent.stop();
  job.open(); // while there is no agent
  await agent.start();
  await agent.until(() => agent.settled.length === 1);
  await publish('jobs', 'next');
  await agent.until(() => agent.settled.length === 2);
  await worker.stop();
  assert.deepEqual(results(), ['long ack', 'next ack']);
  assert.equal(runs, 2);
});

test('a revoked message aborts its signal, with the reason', async () => {
  await publish('jobs', '1');
  const worker = begin(async (message, { signal }) => {
    setImmediate(() => agent.revoke(message, 'lease_lost'));
    await once(signal, 'abort');
    assert.equal(signal.reason.code, 'lease_lost');
    assert.ok(signal.reason instanceof FairleadError);
    worker.aborted = true;
    signal.throwIfAborted();
  });
  await agent.until(() => worker.aborted && agent.running.size === 0);
  await worker.stop();
  assert.deepEqual([worker.problems, agent.settled], [[], []]);
});

test('a signal that is first read after the revocation is aborted too, and a context can be copied and changed', async () => {
  await publish('jobs', 'late reader');
  await publish('jobs', 'witness');
  const [witnessed, seen, other] = [gate(), gate(), AbortSignal.abort()];
  const worker = begin(async (message, context) => {
    agent.revoke(message);
    if (`${message.data}` === 'witness') return once(context.signal, 'abort').then(witnessed.open); // revocations keep their order
    await witnessed.opened;
    const copy = { ...context };
    context.signal = other;
    return seen.open([copy.signal.reason?.code, context.signal === other, Object.keys(context)]);
  });
  assert.deepEqual(await seen.opened, ['cancelled', true, ['signal']]);
  await worker.stop();
});

test('a job that ends beside those of a later pull is settled as itself', async () => {
  const gates = { first: gate(), second: gate() };
  await publish('jobs', 'first');
  const worker = begin(({ data }) => {
    if (`${data}` === 'second') gates.first.open();
    return gates[data].opened;
  });
  await agent.until(() => agent.running.size === 1);
  await publish('jobs', 'second');
  await agent.until(() => agent.settled.length === 1);
  assert.deepEqual(results(), ['first ack']);
  gates.second.open();
  await worker.stop();
  assert.deepEqual(results(), ['first ack', 'second ack']);
});

test('a tracer that wraps node:http sees the pulls of its thread, and they still end at a stop', async (t) => {
  const traced = t.mock.method(http, 'request');
  await publish('jobs', '1');
  const worker = begin(() => {}, { helper: false });
  await agent.until(() => agent.settled.length === 1 && agent.pulls.size === 1);
  const stopped = worker.stop();
  await agent.until(() => agent.pulls.size === 0);
  await stopped;
  assert.ok(traced.mock.calls.some(({ arguments: [{ path }] }) => path.includes('/pull')));
  assert.deepEqual(worker.problems, []);
});

test('a worker that is stopped finishes and settles what runs, and takes nothing more', async () => {
  const job = gate();
  await publish('jobs', 'running');
  const worker = begin(() => job.opened, { concurrency: 5 });
  await agent.until(() => agent.running.size === 1 && agent.pulls.size === 1);
  const stopped = worker.stop();
  await agent.until(() => agent.pulls.size === 0);
  await publish('jobs', 'left');
  job.open();
  await stopped;
  assert.deepEqual(results(), ['running ack']);
  assert.deepEqual(agent.waiting.map(({ data }) => `${data}`), ['left']);
  await work('jobs', assert.fail, { signal: AbortSignal.abort() });
});

test('a worker that gave up on its agent leaves no request behind', async (t) => {
  agent.lease = 3600_000; // an extension must not be taken for the settlement
  const [job, asked, left] = [gate(), gate(), gate()];
  const [serve] = agent.server.listeners('request');
  agent.server.removeAllListeners('request').on('request', (request, answer) => {
    if (request.url !== '/v1/settle') return serve(request, answer);
    answer.on('close', left.open);
    return asked.open();
  });
  await publish('jobs', '1');
  const worker = begin(() => job.opened, { helper: false }); // its timers are mocked below
  await agent.until(() => agent.running.size === 1 && agent.pulls.size === 1);
  const stopped = worker.stop();
  await agent.until(() => agent.pulls.size === 0);
  t.mock.timers.enable({ apis: ['setTimeout'] });
  job.open();
  await asked.opened;
  t.mock.timers.tick(10_000);
  await stopped;
  await left.opened;
  assert.deepEqual(worker.problems.map(({ code }) => code), ['unavailable']);
});

test('a worker waits for its agent, and tells that once', async () => {
  await agent.stop();
  const told = gate();
  const worker = begin(() => {}, { socket: agent.address, onError: (problem) => told.open(problem) });
  assert.equal((await told.opened).code, 'no_agent');
  await agent.start();
  await publish('jobs', '1');
  await agent.until(() => agent.settled.length === 1);
  await worker.stop();
});

test('what no waiting mends ends the work, after what runs', async (t) => {
  const job = gate();
  await publish('jobs', '1');
  t.mock.method(agent, 'take', function take(...asked) {
    if (agent.running.size === 0) return FakeAgent.prototype.take.apply(this, asked);
    job.open();
    throw new FairleadError('unknown_capsule', 'there is no capsule', { status: 404 });
  });
  await assert.rejects(begin(() => job.opened).working, { code: 'unknown_capsule' });
  assert.deepEqual(results(), ['1 ack']);
});

test('options are checked', async () => {
  await assert.rejects(work('jobs'), /needs a function/);
  for (const concurrency of [0, 1.5, '2', 10_001]) await assert.rejects(work('jobs', () => {}, { concurrency }), RangeError);
  await assert.rejects(work('jobs', () => {}, { concurency: 1 }), /no option concurency/);
});
