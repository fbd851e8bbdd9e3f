import assert from 'node:assert/strict';
import { afterEach, beforeEach, test } from 'node:test';
import { broadcast, job, jobs, publish, publishBatch, purge, subscribe } from 'fairlead';
import { FakeAgent } from 'fairlead/testing';

let agent;
beforeEach(async () => { agent = await new FakeAgent().start(); });
afterEach(() => agent.stop());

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

test('a subscriber learns that the agent has gone', async () => {
  const news = await subscribe('news');
  await agent.stop();
  await assert.rejects(news[Symbol.asyncIterator]().next(), { code: 'no_agent' });
  await agent.start();
});
