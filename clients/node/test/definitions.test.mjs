// Typed jobs in the fake agent. The conformance tests run them with zod and a real agent.
import assert from 'node:assert/strict';
import { afterEach, beforeEach, test } from 'node:test';
import { defineJob, publish, work } from 'fairlead';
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
  await assert.rejects(count.publish({ n: NaN }), { code: 'invalid_payload', message: /n: no number/ });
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
