import assert from 'node:assert/strict';
import { afterEach, beforeEach, test } from 'node:test';
import { schedule, schedules, unschedule } from 'fairlead';
import { FakeAgent } from 'fairlead/testing';

let agent;
beforeEach(async () => { agent = await new FakeAgent().start(); });
afterEach(() => agent.stop());

async function names(options) {
  const found = [];
  for await (const { name } of schedules('reports', options)) found.push(name);
  return found;
}

test('the fake records schedules, and publishes nothing', async () => {
  await schedule('reports', 'weekly', 'old', { key: 'a&b', every: 60_000 });
  await schedule('reports', 'weekly', { n: 1 }, { key: 'a&b', cron: '0 8 * * 1', timezone: 'Europe/Berlin', kind: 'report' });
  await schedule('reports', 'a/b', '', { key: 42, every: '5m', dedup: 'unfinished', headers: { Region: 'eu' } });
  const [sync, weekly] = agent.schedules;
  assert.deepEqual([weekly.key, weekly.cron, weekly.timezone, weekly.every, weekly.kind, `${weekly.data}`], ['a&b', '0 8 * * 1', 'Europe/Berlin', undefined, 'report', '{"n":1}']);
  assert.deepEqual([sync.name, sync.key, sync.every, sync.dedup, sync.options], ['a/b', '42', '300000ms', 'unfinished', { 'fairlead-header-region': 'eu' }]);
  assert.deepEqual(await names({ key: 42 }), ['a/b']);
  for (const [key, found] of [[undefined, false], ['a&b', true], ['a&b', false]]) assert.equal(await unschedule('reports', 'weekly', { key }), found);
  assert.deepEqual([await names(), agent.waiting], [['a/b'], []]);
});

test('mistakes in a schedule are refused', async () => {
  for (const options of [undefined, { cron: '@daily', every: 5000 }, { every: 5000, id: 'x' }]) {
    await assert.rejects(schedule('reports', 's', '', options), { code: 'bad_request' });
  }
  await assert.rejects(schedule('reports', 's', '', { every: 5000, colour: 'red' }), /colour/);
  await assert.rejects(schedule('reports', '', '', { every: 5000 }), /needs a name/);
  assert.deepEqual(agent.schedules, []);
});

test('a null key lists only the schedules without a tenant', async () => {
  await schedule('reports', 'theirs', '', { key: 'acme', every: '1h' });
  await schedule('reports', 'ours', '', { every: '1h' });
  assert.deepEqual([await names({ key: null }), await names({ key: undefined }), (await names()).length], [['ours'], ['ours'], 2]);
});
