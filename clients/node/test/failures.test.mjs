// What a failed attempt leaves in the log, in onError and in its settlement. The conformance tests have the ways to fail.
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { once } from 'node:events';
import { afterEach, beforeEach, test } from 'node:test';
import { format } from 'node:util';
import { defineJob, publish, Reject, RetryAfter, work } from 'fairlead';
import { FakeAgent } from 'fairlead/testing';
import { FailureLog } from '../lib/failure-log.js';
import { verdict, withCause } from '../lib/verdict.js';

let agent;
beforeEach(async () => { agent = await new FakeAgent({ maxAttempts: 1 }).start(); });
afterEach(() => agent.stop());

test('onError runs in the context that middleware has given the handler', async () => {
  const [user, told] = [new AsyncLocalStorage(), []];
  await publish('q', '', { key: 'fails' });
  await publish('q', '', { key: 'hangs', timeout: 1000 });
  await agent.work('q', ({ key }, { signal }) => (key === 'fails' ? Promise.reject(new Error('no')) : once(signal, 'abort')), {
    middleware: [({ key }, next) => user.run(key, next)],
    onError: ({ code }, { key }) => told.push([key, user.getStore(), code]),
  });
  assert.deepEqual(told.sort(), [['fails', 'fails', undefined], ['hangs', 'hangs', 'timeout']]);
});

test('onError gets an invalid payload, but a Reject only with allFailures', async () => {
  const never = { '~standard': { version: 1, validate: () => ({ issues: [{ message: 'no number' }] }) } };
  const handlers = [defineJob('q', 'invalid', { input: never }).handle(() => {}), defineJob('q', 'rejects').handle(() => Promise.reject(new Reject('no')))];
  for (const [allFailures, want] of [[false, ['invalid']], [true, ['invalid', 'rejects']]]) {
    const told = [];
    for (const kind of ['invalid', 'rejects']) await publish('q', {}, { kind });
    await agent.work('q', handlers, { concurrency: 1, allFailures, onError: (_, { kind }) => told.push(kind) });
    assert.deepEqual(told, want);
  }
});

test('onError gets each attempt once, however often a grace brings it back', async (t) => {
  const never = { '~standard': { version: 1, validate: () => ({ issues: [{ message: 'no number' }] }) } };
  const { settle } = agent;
  const runs = new Map();
  t.mock.method(agent, 'settle', (given) => { // puts each attempt off three times, as an agent with a grace does
    if (!agent.running.has(given.token)) return settle.call(agent, given); // a result can arrive twice when the worker stops
    const { seq, attempt } = agent.running.get(given.token);
    const run = `${seq} ${attempt}`;
    runs.set(run, (runs.get(run) ?? 0) + 1);
    return settle.call(agent, given.cause && runs.get(run) <= 3 ? { token: given.token, result: 'snooze', delay: '1ms' } : given);
  });
  agent.maxAttempts = 2;
  for (const allFailures of [false, true]) {
    const told = [];
    runs.clear();
    for (const kind of ['invalid', 'invalid', 'newer']) await publish('q', {}, { kind });
    const onError = (_, { kind, attempt }) => told.push(`${kind} ${attempt}`);
    await agent.work('q', [defineJob('q', 'invalid', { input: never }).handle(() => {})], { allFailures, onError });
    assert.deepEqual([...runs.values()], [4, 4, 4, 4]);
    assert.deepEqual(told.sort(), ['invalid 1', 'invalid 1', 'newer 1', 'newer 2']);
  }
});

test('a payload that is not JSON is not quoted', async () => {
  const handlers = { typed: defineJob('q', 'typed').handle(() => {}), plain: (message) => message.json() };
  for (const [payload, position] of [['secret', 0], ['{"token": secret}', 10], [`[${'1, '.repeat(99)}secret]`, 298], ['{"secret" 1}', 10], ['undefined', 0]]) {
    for (const kind of ['typed', 'plain']) {
      let logged;
      await publish('q', payload, { kind });
      await agent.work('q', handlers, { onError: (error) => { logged = error; } });
      assert.equal(logged.name, kind === 'typed' ? 'Reject' : 'SyntaxError');
      for (const text of [agent.settled.at(-1).reason, format(logged)]) {
        assert.match(text, new RegExp(`at position ${position}\\b`));
        assert.doesNotMatch(text, /secret|"undefined"/);
      }
    }
  }
});

test('a timeout is reported although its handler blocks the thread until it returns', { skip: !process.env.LONG_TESTS }, async () => {
  const told = [];
  await publish('q', '', { key: 'acme', timeout: 1000 });
  const block = ({ timeoutAt }) => { Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, timeoutAt - Date.now() + 4000); };
  const stop = new AbortController();
  const onError = ({ code }, message) => message && told.push([code, message.key]);
  const working = work('q', block, { signal: stop.signal, onError });
  await agent.until(() => agent.settled.length === 1);
  stop.abort();
  await working;
  assert.deepEqual(told, [['timeout', 'acme']]);
});

test('a verdict keeps its text, and gains its causes', () => {
  const cause = new Error('no route');
  for (const thrown of [new Reject('not sent', { cause }), new RetryAfter(1, 'not sent', { cause })]) {
    assert.match(verdict(thrown).reason, /^not sent\n {4}at .*failures\.test.*\nCaused by Error: no route\n/s);
  }
  for (const thrown of [new Reject('bad'), new Reject('x'.repeat(4090), { cause })]) assert.equal(verdict(thrown).reason, thrown.message);
});

test('repeats are counted once a period', async (t) => {
  const lines = [];
  let printed = () => {};
  t.mock.method(console, 'error', (title, value) => { lines.push(`${title} ${value}`); printed(); });
  const log = new FailureLog(1);
  const fail = (cause, fields) => log.print(withCause(new Error('no'), cause), { queue: 'q', seq: 7, key: 'acme', kind: 'a', attempt: 1, snoozes: 0, ...fields });
  const count = (n) => `fairlead: jobs of q with the kind "a" failed again, ${n} in all since the last line: Error: no`;
  const own = (attempt) => `fairlead: q 7, attempt ${attempt} (key "acme", kind "a"): Error: no`;
  for (let n = 0; n < 300; n++) fail('unknown_kind');
  fail('unknown_kind', { attempt: 2 });
  await new Promise((resolve) => { printed = resolve; });
  fail('unknown_kind');
  for (const snoozes of [1, 0, 1, 1]) fail('invalid_payload', { snoozes });
  log.flush();
  assert.deepEqual(lines, [own(1), own(2), count(299), own(1), own(1), count(1), count(2)]);
});

test('a percent sign in a key or an id does not replace the cause', (t) => {
  const printed = t.mock.method(console, 'error', () => {});
  new FailureLog().print('no route', { queue: 'q', seq: 7, key: '%d0%b1', id: 'caf%c3%a9%%', attempt: 1 });
  assert.equal(format(...printed.mock.calls[0].arguments), 'fairlead: q 7, attempt 1 (key "%d0%b1", id "caf%c3%a9%%"): no route');
});

test('a job of an unknown kind that may never come back has its own line', (t) => {
  const printed = t.mock.method(console, 'error', () => {});
  for (const [fields, lines] of [[{ maxAttempts: 1 }, 3], [{ kind: '' }, 3], [{ maxAttempts: 1, snoozes: 1 }, 1]]) {
    const log = new FailureLog();
    printed.mock.resetCalls();
    for (const seq of [1, 2, 3]) log.print(withCause(new Error('no'), 'unknown_kind'), { queue: 'q', seq, key: '', kind: 'a', attempt: 1, maxAttempts: 5, snoozes: 0, ...fields });
    assert.equal(printed.mock.callCount(), lines, JSON.stringify(fields));
    log.flush();
  }
});

// attempts fails a job of a definition until it is dead.
async function attempts(t, kind, wanted, allowed) {
  agent.maxAttempts = allowed;
  const seen = [];
  const settle = t.mock.method(agent, 'settle');
  const definition = defineJob('q', kind, { retry: { maxAttempts: wanted } });
  await definition.publish(1);
  await agent.work('q', definition.handle((_, { attempt, maxAttempts }) => {
    seen.push(`${attempt} of ${maxAttempts}`);
    throw new Error('no');
  }), { onError() {} });
  const { result, cause } = settle.mock.calls.at(-1).arguments[0];
  return [seen, result, cause];
}

test("a definition's last attempt is known, and counts as an error", async (t) => {
  for (const allowed of [12, 0]) assert.deepEqual(await attempts(t, 'few', 3, allowed), [['1 of 3', '2 of 3', '3 of 3'], 'reject', 'error']);
});

test('more attempts than the queue allows are one warning', async (t) => {
  const printed = t.mock.method(console, 'error', () => {});
  assert.deepEqual(await attempts(t, 'many', 25, 2), [['1 of 2', '2 of 2'], 'nack', undefined]);
  assert.equal(printed.mock.callCount(), 1);
  assert.match(printed.mock.calls[0].arguments[1], /"many" asks for 25 attempts, but queue q allows 2/);
});

test('a typed job runs without a payload, if its schema allows', async () => {
  const schema = (accepts) => ({ '~standard': { validate: (value) => (accepts(value) ? { value } : { issues: [{ message: 'required', path: ['text'] }] }) } });
  const inputs = [undefined, schema((value) => value === undefined), schema(Boolean), schema((value) => value?.text)];
  const got = [];
  for (const n of inputs.keys()) await publish('q', '', { kind: `k${n}` });
  await agent.work('q', inputs.map((input, n) => defineJob('q', `k${n}`, { input }).handle((payload) => { got.push(payload); })), { concurrency: 1, onError() {} });
  assert.deepEqual(got, [null, undefined, {}]);
  assert.match(agent.settled.at(-1).reason, /it is empty.*text: required/);
});
