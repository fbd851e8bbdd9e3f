import assert from 'node:assert/strict';
import { test } from 'node:test';
import { publish, wait } from 'fairlead';
import { FakeAgent } from 'fairlead/testing';

test("a worker runs under node:test's mock timers", async (t) => {
  const agent = await new FakeAgent().start();
  t.after(() => agent.stop());
  t.mock.timers.enable();
  const stored = await publish('q', '');
  assert.equal((await wait('q', stored, { timeout: 20 })).state, 'waiting');
  await agent.work('q', () => t.mock.timers.runAll());
  assert.deepEqual(agent.settled.map(({ result }) => result), ['ack']);
});
