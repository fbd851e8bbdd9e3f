import assert from 'node:assert/strict';
import { afterEach, beforeEach, test } from 'node:test';
import { setPlan } from 'fairlead';
import { FakeAgent } from 'fairlead/testing';

let agent;
beforeEach(async () => { agent = await new FakeAgent().start(); });
afterEach(() => agent.stop());

test('a plan is set or removed, in one queue or in all', async () => {
  await setPlan('a/b é', 'premium');
  assert.deepEqual(await setPlan(17, 'free', { queue: 'mail' }), ['mail']);
  await setPlan('..', null);
  await setPlan('acme', null, { queue: 'mail' });
  assert.deepEqual(agent.plans, [
    { key: 'a/b é', plan: 'premium' }, { queue: 'mail', key: '17', plan: 'free' }, { key: '..', plan: null }, { queue: 'mail', key: 'acme', plan: null },
  ]);
});

test('a missing argument changes nothing', async () => {
  for (const wrong of [['acme'], ['acme', ''], [undefined, 'free'], [{}, 'free'], ['acme', 'free', { queues: [] }]]) await assert.rejects(setPlan(...wrong), TypeError);
  assert.deepEqual(agent.plans, []);
});

test('errors name the admin socket', async () => {
  await assert.rejects(setPlan('acme', 'free', { adminSocket: `${agent.address}.missing` }), { code: 'no_agent', message: /FAIRLEAD_ADMIN_SOCKET/ });
  delete process.env.FAIRLEAD_ADMIN_SOCKET;
  await assert.rejects(setPlan('acme', 'free'), /set FAIRLEAD_ADMIN_SOCKET/);
  assert.deepEqual(agent.plans, []);
});
