// Typed jobs in the fake agent. The conformance tests run them with zod and a real agent.
import assert from 'node:assert/strict';
import { afterEach, beforeEach, test } from 'node:test';
import { defineJob, publish, Reject, RetryAfter, Snooze, work } from 'fairlead';
import { FakeAgent } from 'fairlead/testing';

let agent;
beforeEach(async () => { agent = await new FakeAgent({ maxAttempts: 1 }).start(); });
afterEach(() => agent.stop());

const schema = (validate) => ({ '~standard': { version: 1, vendor: 'test', validate } });
const Doubled = schema(async (value) => (typeof value?.n === 'number' ? { value: 2 * value.n } : { issues: [{ message: 'no number', path: [{ key: 'n' }] }] }));
const count = defineJob('q', 'count', { input: Doubled, output: Doubled });
const echo = defineJob('q', 'echo');
const quiet = { concurrency: 1, onError() {} };

test('definitions share a worker, and each transform applies once', async () => {
  await count.publish({ n: 1 }, { key: 'acme', id: 'd17' });
  const text = await echo.publish('hello');
  assert.deepEqual(agent.waiting.map(({ data, contentType }) => `${data} ${contentType}`), ['{"n":1} application/json', '"hello" application/json']);
  await agent.work('q', [count.handle(async (n, message) => ({ n: await message.step('add', () => n + 1) })), echo.handle((value) => value)]);
  assert.deepEqual([await count.result({ key: 'acme', id: 'd17' }), await echo.result(text)], [6, 'hello']);
  await assert.rejects(count.result(text), { code: 'invalid_output', message: /kind "echo"/ });
});

test('a job can have no payload and no output', async () => {
  const Void = schema((value) => (value === undefined ? { value } : { issues: [{ message: 'not void' }] }));
  const ping = defineJob('q', 'ping', { input: Void, output: Void });
  const published = await ping.publish();
  await agent.work('q', ping.handle(() => {}));
  assert.equal(await ping.result(published), undefined);
});

test('an invalid payload is refused at the publish and rejected at the worker', async () => {
  await assert.rejects(count.publish({ n: NaN }), { code: 'invalid_payload', status: 400, message: /n: no number/ });
  await assert.rejects(echo.publish(Promise.resolve(1)), { code: 'invalid_payload', message: /promise/ });
  const published = await publish('q', { n: '1' }, { kind: 'count' });
  await publish('q', '{', { kind: 'count' });
  await agent.work('q', count.handle(assert.fail), quiet);
  assert.deepEqual(agent.settled.map(({ result }) => result), ['reject', 'reject']);
  await assert.rejects(count.result(published), { code: 'job_failed', reason: 'dead', message: /n: no number/ });
});

test('an invalid output and an unknown kind fail the attempt', async () => {
  await count.publish({ n: 1 });
  await echo.publish({ n: 1 });
  await agent.work('q', count.handle(() => ({ n: 'many' })), quiet);
  assert.deepEqual(agent.settled.map(({ result }) => result), ['nack', 'nack']);
  assert.match(agent.settled[0].reason, /output is not valid: n: no number/);
  assert.match(agent.settled[1].reason, /no handler for the kind "echo"/);
});

test('result says why it has no output', async () => {
  for (const [output, message] of [[undefined, /history/], [{}, /n: no number/], [() => {}, /dropped/]]) {
    const published = await count.publish({ n: 1 });
    await assert.rejects(count.result(published, { timeout: 0 }), { code: 'wait_timeout' });
    await agent.work('q', (job) => { job.output = output; }, quiet);
    await assert.rejects(count.result(published), { code: 'invalid_output', message });
  }
});

test('mistakes are refused at once', async () => {
  assert.throws(() => defineJob('q'), /kind is undefined/);
  assert.throws(() => defineJob('q', 'k', { input: {} }), /input is not a Standard Schema/);
  assert.throws(() => defineJob('q', 'k', { inputs: Doubled }), /no option inputs/);
  assert.throws(() => echo.handle(function* generate() { yield; }), /generator/);
  await assert.rejects(echo.publish(1, { kind: 'other' }), /sets kind itself/);
  await assert.rejects(work('q', [echo.handle(String), echo.handle(String)]), /two handlers have the kind "echo"/);
});

test('a generated default is sent, beside the fields that the schema strips or converts', async () => {
  let generated = 0;
  const Order = schema((lines) => ({ value: lines.map(({ id = ++generated, name, due }) => ({ id, name: name.trim(), due: new Date(due) })) }));
  const order = defineJob('q', 'order', { input: Order, output: Order });
  const lines = [{ name: ' a ', due: '2030-01-02', note: 'b' }];
  const published = await order.publish(lines);
  assert.deepEqual(JSON.parse(agent.waiting[0].data), [{ id: 1, name: 'a', due: '2030-01-02', note: 'b' }]);
  await agent.work('q', order.handle(() => lines));
  assert.deepEqual(await order.result(published), await order.result(published));
});

test('a value that does not parse to itself is sent as it was given', async () => {
  for (const transform of [(text) => `${text}!`, (text) => text.split(','), (text) => () => text]) {
    await defineJob('q', 'k', { input: schema((text) => ({ value: transform(text) })) }).publish('a');
    assert.equal(`${agent.waiting.at(-1).data}`, '"a"');
  }
});

test('a number or a date that becomes null is stored and logged', async (t) => {
  const logged = t.mock.method(console, 'error', () => {});
  const Nullable = schema((value) => ({ value }));
  for (const job of [echo, defineJob('q', 'rate', { input: Nullable, output: Nullable })]) {
    for (const price of [NaN, Infinity, new Date('soon')]) {
      logged.mock.resetCalls();
      const published = await job.publish({ lines: [{ price }] });
      await agent.work('q', job.handle((order) => ({ ...order, total: price })), quiet);
      assert.deepEqual(await job.result(published), { lines: [{ price: null }], total: null });
      assert.match(logged.mock.calls.map((call) => call.arguments.join(' ')).join('\n'), /^.*payload.*lines\.0\.price: .*null\n.*output.*total: .*null$/);
    }
  }
});

test('a stripped field stays with its item if the schema sorts the list, and may be NaN', async () => {
  const Sorted = schema((lines) => ({ value: lines.map(({ n }) => ({ n })).sort((a, b) => a.n - b.n) }));
  await defineJob('q', 'k', { input: Sorted }).publish([{ n: 2, to: 'b' }, { n: 1, to: 'a', price: NaN }]);
  assert.deepEqual(JSON.parse(agent.waiting[0].data), [{ n: 2, to: 'b' }, { n: 1, to: 'a', price: null }]);
});

test('a batch and a schedule are validated', async () => {
  await assert.rejects(count.publishBatch([{ data: { n: 1 } }, { data: {} }]), { code: 'invalid_payload', message: /messages\[1\].*n: no number/ });
  await assert.rejects(count.schedule('daily', {}, { every: '1d' }), { code: 'invalid_payload', message: /n: no number/ });
  await assert.rejects(echo.publishBatch([{ key: 'a' }]), /messages\[0\] has no data/);
  await assert.rejects(echo.publishBatch([{ data: 1, kind: 'other' }]), /sets kind itself/);
  await assert.rejects(echo.schedule('daily', 1, { every: '1d', kind: 'other' }), /sets kind itself/);
  assert.deepEqual([agent.waiting, agent.schedules], [[], []]);
  const [a, b] = await echo.publishBatch(new Set([{ data: 'a', key: 'a' }, { data: 'b', key: 'b' }]));
  assert.deepEqual(agent.waiting.map(({ seq, key, kind, data }) => `${seq} ${key} ${kind} ${data}`), [`${a.seq} a echo "a"`, `${b.seq} b echo "b"`]);
  await echo.schedule('daily', 'a', { key: 'acme', every: '1d' });
  assert.deepEqual(agent.schedules.map(({ key, kind, data }) => `${key} ${kind} ${data}`), ['acme echo "a"']);
});

function fail() { throw new Error('broken'); }

// Resolves with the result and the delay of each run of one job.
async function settle(retry, handler, { queueAttempts = 5, onError = () => {} } = {}) {
  Object.assign(agent, { maxAttempts: queueAttempts, settled: [] });
  const job = defineJob('q', 'k', { output: Doubled, retry });
  await job.publish(0);
  await agent.work('q', job.handle(handler), { onError });
  return agent.settled.map(({ result, delay }) => `${result} ${delay}`.trim());
}

test('every failure follows the retry of its definition, and is still reported', async () => {
  const swallow = async (_, message) => {
    await message.step('s', () => Buffer.from('')).catch(() => {});
    return { n: 1 };
  };
  for (const [handler, says] of [[(n) => n.a.b, /^TypeError/], [() => Promise.reject('text'), /^text/], [() => 'text', /output/], [swallow, /step "s"/]]) {
    const reported = [];
    const runs = await settle({ maxAttempts: 4, backoff: [1000, '1m'] }, handler, { onError: (error) => reported.push(`${error}`) });
    assert.deepEqual([runs, reported.length], [['nack 1000ms', 'nack 60000ms', 'nack 60000ms', 'reject'], 4]);
    for (const text of [...reported, ...agent.settled.map(({ reason }) => reason)]) assert.match(text, says);
  }
  await settle({ maxAttempts: 1 }, fail);
  assert.match(agent.settled.at(-1).stack, /at fail .*definitions.test.mjs/);
});

test('the queue decides what a retry leaves open', async () => {
  assert.deepEqual(await settle({ maxAttempts: 2 }, fail), ['nack', 'reject']);
  for (const maxAttempts of [0, 2, 9]) assert.deepEqual(await settle({ maxAttempts, backoff: '1s' }, fail, { queueAttempts: 2 }), ['nack 1000ms', 'nack']);
});

test('a handler keeps its verdicts within the attempts of its definition', async () => {
  const verdicts = [new Snooze(3), new RetryAfter(2), new Snooze(3), new RetryAfter(2), new Reject()];
  const handler = () => { throw verdicts.shift(); };
  assert.deepEqual(await settle({ maxAttempts: 2, backoff: 1 }, handler), ['snooze 3ms', 'nack 2ms', 'snooze 3ms', 'reject']);
  assert.deepEqual(await settle({ maxAttempts: 2, backoff: 1 }, handler), ['reject']);
  assert.deepEqual(await settle({ maxAttempts: 1 }, () => ({ n: 1 })), ['ack']);
});

test('a mistake in a retry is refused at once', () => {
  for (const [retry, says] of [[3, /retry is 3/], [{ attempts: 3 }, /no option attempts/], [{ maxAttempts: -1 }, /is -1/], [{ backoff: ['soon'] }, /soon/], [{ backoff: null }, /NaN/]]) {
    assert.throws(() => defineJob('q', 'k', { retry }), says);
  }
});

test('a wait validates its signal, but not its timeout', async () => {
  const seen = [];
  const handler = echo.handle(async (_, message) => {
    await message.waitFor('approval', { timeout: '1h', schema: Doubled }).then((value) => seen.push(value), () => {});
  });
  const [good, bad, late] = await echo.publishBatch([{ data: 1 }, { data: 2 }, { data: 3 }]);
  await agent.work('q', handler, quiet);
  await echo.signal('approval', { n: 2 }, good);
  await echo.signal('approval', { n: '2' }, bad);
  agent.timeOut('q', 'approval', late);
  await agent.work('q', handler, quiet);
  assert.deepEqual(seen, [4, null]);
  const [rejected] = agent.settled.filter(({ result }) => result === 'reject');
  assert.deepEqual([rejected.message.seq, rejected.cause], [bad.seq, 'invalid_payload']);
  assert.match(rejected.reason, /signal "approval" is not valid: n: no number/);

  await echo.publish(4);
  await agent.work('q', (message) => message.waitFor('approval', { timeout: '1h', schema: {} }), quiet);
  assert.match(agent.settled.at(-1).reason, /schema is not a Standard Schema/);
});
