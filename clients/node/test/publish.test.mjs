import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { Readable } from 'node:stream';
import { after, before, test } from 'node:test';
import { FairleadError, publish } from 'fairlead';
import { FakeAgent } from 'fairlead/testing';
import { pools } from '../lib/socket.js';

const agent = new FakeAgent();
before(() => agent.start());
after(() => agent.stop());

test('all that a message can have arrives', async () => {
  const bytes = Buffer.from(Array.from({ length: 256 }, (_, i) => i));
  const said = {
    key: 'Café & co', priority: 'high', id: 'größe-17', contentType: 'image/png', headers: { Region: 'süd', traceparent: '00-1-2-03' },
  };
  const { seq, ...published } = await publish('orders', bytes, said);
  assert.deepEqual(published, { queue: 'orders', priority: 0, key: 'Café & co', duplicate: false });
  let got;
  await agent.work('orders', (message) => { got = message; });
  const { token, enqueuedAt, ...message } = got;
  assert.ok(token && enqueuedAt instanceof Date);
  assert.deepEqual(message, {
    data: bytes, key: 'Café & co', priority: 0, queue: 'orders', seq, attempt: 1, id: 'größe-17', contentType: 'image/png', fence: 0, maxAttempts: 5, snoozes: 0,
    headers: { region: 'süd', traceparent: '00-1-2-03' },
  });
});

test('text, bytes and values', async () => {
  const sent = [
    ['text', 'text', ''], ['', '', ''], [new Uint8Array([65, 66]), 'AB', ''],
    [{ order: 17 }, '{"order":17}', 'application/json'], [[1], '[1]', 'application/json'], [17, '17', 'application/json'], [null, 'null', 'application/json'],
  ];
  for (const [i, [data]] of sent.entries()) await publish('kinds', data, { id: `größe${i}`, key: null, headers: { Region: 'süd', None: null } });
  const got = [];
  await agent.work('kinds', ({ data, contentType, id, key, headers }) => {
    got.push([data.toString(), contentType]);
    assert.deepEqual([id, key, headers], [`größe${got.length - 1}`, '', { region: 'süd' }]);
  }, { concurrency: 1, onError: assert.ifError });
  assert.deepEqual(got, sent.map(([, text, type]) => [text, type]));
  const unread = [Promise.resolve(1), Readable.from(['']), new Blob([]), new Response('').body];
  for (const wrong of [undefined, () => {}, new ArrayBuffer(1), new Uint16Array(1), ...unread]) await assert.rejects(publish('kinds', wrong), TypeError);
});

test('options become headers', async (t) => {
  let headers;
  t.mock.method(agent, 'publish', (queue, data, got) => {
    headers = Object.fromEntries(Object.entries(got).filter(([name]) => name.startsWith('fairlead-')));
    return {};
  });
  await publish('orders', '', { plan: 'free', weight: 2.5, replace: true, delay: 1500, ttl: 60_000, at: new Date(0), compress: 'gzip', key: undefined });
  assert.deepEqual(headers, {
    'fairlead-plan': 'free', 'fairlead-weight': '2.5', 'fairlead-replace': 'true', 'fairlead-delay': '1500ms', 'fairlead-ttl': '60000ms',
    'fairlead-at': '1970-01-01T00:00:00.000Z', 'fairlead-compress': 'gzip',
  });
  await publish('orders', '', { replace: 2000 });
  assert.deepEqual(headers, { 'fairlead-replace': '2000ms' });
  await publish('orders', '', { replace: false, compress: true, delay: '1d', timeout: 'PT30S', cost: 0, key: 42, id: 0, headers: null });
  assert.deepEqual(headers, {
    'fairlead-compress': 'gzip', 'fairlead-delay': '86400000ms', 'fairlead-timeout': 'PT30S', 'fairlead-cost': '0', 'fairlead-key': '42', 'fairlead-id': '0',
  });
  await assert.rejects(publish('orders', '', { key: { id: 1 } }), /key is/);
  await assert.rejects(publish('orders', '', { prio: 1 }), /no option prio/);
  await assert.rejects(publish('orders', '', { delay: {} }), /write milliseconds/);
});

test('a connection that ended while this thread was busy is no reason to fail', async () => {
  await publish('orders', '');
  agent.server.closeAllConnections();
  await publish('orders', '');
});

test('an agent that stands still is not waited for for ever', async (t) => {
  const { options } = pools.publish;
  const still = createServer(() => {}).listen(`${agent.path}-still`);
  t.after(() => { options.timeout = 60_000; still.closeAllConnections(); still.close(); });
  options.timeout = 50;
  await assert.rejects(publish('orders', '', { socket: `${agent.path}-still` }), { code: 'outcome_unknown', message: /silent for 50 ms/ });
});

test('errors say what to do', async (t) => {
  t.mock.method(agent, 'publish', () => { throw new FairleadError('queue_full', 'later', { status: 429, reason: 'max_messages' }); });
  await assert.rejects(publish('orders', ''), { name: 'FairleadError', code: 'queue_full', status: 429, reason: 'max_messages', message: 'later' });
  await assert.rejects(publish('orders', '', { socket: 'unix:///nowhere/agent.sock' }), { code: 'no_agent', message: /fairlead run --dev/ });
  await assert.rejects(publish('orders', '', { socket: 'http://localhost' }), TypeError);
  t.mock.method(agent, 'publish', () => { agent.server.closeAllConnections(); });
  await assert.rejects(publish('orders', ''), { code: 'outcome_unknown' });
});
