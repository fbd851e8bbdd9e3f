import assert from 'node:assert/strict';
import { afterEach, beforeEach, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { broadcast, job, jobs, publish, publishBatch, purge, subscribe } from 'fairlead';
import { FakeAgent } from 'fairlead/testing';

let agent;
beforeEach(async () => { agent = await new FakeAgent().start(); });
afterEach(() => agent.stop());

test('a delayed job shares its id with one without a delay, unless dedup is given', async () => {
  const duplicates = [];
  for (const options of [{}, { delay: '1h' }, { at: new Date(Date.now() + 3600_000) }]) duplicates.push((await publish('q', '', { id: 1, ...options })).duplicate);
  for (const options of [{}, { delay: '1h', dedup: 'window' }]) duplicates.push((await publish('q', '', { id: 2, ...options })).duplicate);
  assert.deepEqual(duplicates, [false, false, true, false, true]);
});

test('dedup says how long an id blocks, and a kind finds jobs', async () => {
  const duplicate = async (dedup) => (await publish('q', 'é', { id: 1, dedup, kind: 'señal' })).duplicate;
  assert.deepEqual([await duplicate('none'), await duplicate('none'), await duplicate('unfinished')], [false, false, true]);
  const [stored] = await publishBatch('q', [{ data: { n: 1 }, id: 1, dedup: 'none', kind: 'report' }]);
  const found = [];
  for await (const one of jobs('q', { kind: 'report', payload: true })) found.push([one.seq, one.kind, `${one.data}`, one.contentType]);
  assert.deepEqual(found, [[stored.seq, 'report', '{"n":1}', 'application/json']]);
  assert.equal((await job('q', stored)).data, undefined);

  const kinds = [];
  await agent.work('q', ({ kind }) => { kinds.push(kind); }, { concurrency: 1 });
  assert.deepEqual(kinds, ['señal', 'señal', 'report']);
  assert.equal((await job('q', stored, { payload: true })).data, undefined);
  assert.equal(await duplicate('unfinished'), false);
  assert.equal(await purge('q'), 1);
  await assert.rejects(duplicate('always'), { code: 'bad_request' });
});

test('a list of queues is served in turns', async () => {
  for (const queue of 'aaab') await publish(queue, '');
  let order = '';
  await agent.work('queues:a,b', ({ queue }) => { order += queue; }, { concurrency: 1 });
  assert.equal(order, 'abaa');
});

test('a subscriber gets the broadcasts of its topic until it closes', async () => {
  const news = await subscribe('a/b c');
  await broadcast('other', 'no');
  await broadcast('a/b c', { n: 1 });
  await broadcast('a/b c', '');
  const got = [];
  for await (const { data, contentType, dropped } of news) {
    if (got.push([`${data}`, contentType, dropped]) === 2) setImmediate(() => news.close());
  }
  assert.deepEqual(got, [['{"n":1}', 'application/json', 0], ['', '', 0]]);
  await assert.rejects(subscribe(''), TypeError);
});

test('a subscription outlives a restart of the agent, and can be closed while it is away', async (t) => {
  const warnings = t.mock.method(console, 'error', () => {}).mock;
  const news = await subscribe('news');
  const iterator = news[Symbol.asyncIterator]();
  const next = iterator.next();
  await agent.stop();
  await agent.start();
  let heard;
  const hearing = next.then(({ value }) => `${value.data}`, (error) => error).then((what) => { heard = what; });
  while (!heard) await Promise.all([broadcast('news', 'again'), sleep(20)]);
  await hearing;
  assert.equal(heard, 'again');
  assert.equal(warnings.callCount(), 1);

  const rest = (async () => { for await (const { data } of news) assert.equal(`${data}`, 'again'); })();
  await agent.stop();
  while (warnings.callCount() < 2) await sleep(5);
  news.close();
  await rest;
  await agent.start();
});

test('a subscription ends when the agent refuses to renew it', async (t) => {
  t.mock.method(console, 'error', () => {});
  const news = await subscribe('news');
  agent.server.removeAllListeners('request').on('request', (_, answer) => answer.writeHead(403).end('{"error":{"code":"forbidden"}}'));
  agent.server.closeAllConnections();
  await assert.rejects(news[Symbol.asyncIterator]().next(), { code: 'forbidden' });
});
