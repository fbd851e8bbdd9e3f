// Costs of steps and signals, with the fake agent. clients/conformance checks them with a real one.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defineJob, job, publish, signal } from '../index.js';
import { FakeAgent, message } from '../testing.js';

async function start(t) {
  const agent = await new FakeAgent({ maxAttempts: 2 }).start();
  t.after(() => agent.stop());
  return agent;
}

test('work returns while jobs wait', async (t) => {
  const agent = await start(t);
  const review = defineJob('docs', 'review');
  const handler = review.handle(async (tokens, running) => {
    await running.step('read', () => ({ tokens }), { cost: 600, used: (page) => page.tokens });
    return running.waitFor('approval', { timeout: 1 });
  });
  const [a, b] = [{ id: 'a', key: 'acme' }, { id: 'b', key: 'acme' }];
  for (const ref of [a, b]) await review.publish(7, ref);
  await agent.work('docs', handler);
  const { seq, paused, stepsCost, steps, waitingFor } = await job('docs', a);
  assert.deepEqual([paused, stepsCost, steps[0].cost, waitingFor[0].name, waitingFor[0].until instanceof Date], ['signal', 7, 7, 'approval', true]);
  await assert.rejects(signal('docs', 'approval', true, { seq, key: 'globex' }), { code: 'unknown_job' });
  assert.deepEqual(await review.signal('approval', false, a), { seq, duplicate: false });
  assert.deepEqual(await agent.signal('docs', 'approval', true, seq), { seq, duplicate: true });
  agent.timeOut('docs', 'approval', b);
  await assert.rejects(signal('docs', 'approval', true, b), { code: 'wait_timed_out' });
  await agent.work('docs', handler);
  assert.deepEqual([await review.result(a), await review.result(b)], [false, null]);
  assert.deepEqual(agent.charges.map(({ key, step, cost }) => `${key} ${step} ${cost}`), ['acme read 7', 'acme read 7']);
});

test('a step is stored although used fails', async (t) => {
  const agent = await start(t);
  await publish('docs', '');
  await agent.work('docs', (running) => running.step('read', () => null, { cost: 5, used: (page) => page.tokens }));
  assert.deepEqual([agent.settled.map(({ result }) => result), agent.charges.map(({ cost }) => cost)], [['nack', 'ack'], [5]]);
});

test('a test message times out at once, and checks its options', async () => {
  assert.equal(await message().waitFor('approval', { timeout: '3d' }), null);
  await assert.rejects(message().waitFor('approval', '3d'), /timeout/);
  await assert.rejects(message().step('read', assert.fail, { costs: 5 }), /no option costs/);
  await assert.rejects(message().step('read', assert.fail, 5), /options/);
});
