// The calls of a handler during an outage. The conformance tests restart a real agent.
import assert from 'node:assert/strict';
import { AsyncResource } from 'node:async_hooks';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import http from 'node:http';
import net from 'node:net';
import { tmpdir } from 'node:os';
import { afterEach, beforeEach, test } from 'node:test';
import { publish, publishBatch, wait } from 'fairlead';
import { FakeAgent } from 'fairlead/testing';
import { running } from '../lib/outages.js';

let folder;
let socket;
beforeEach(() => { socket = `${folder = mkdtempSync(`${tmpdir()}/fl`)}/agent.sock`; });
afterEach(() => rmSync(folder, { recursive: true }));

const store = (connection) => connection.resume().once('data', () => connection.end('HTTP/1.1 201 Created\r\nConnection: close\r\nContent-Length: 9\r\n\r\n{"seq":7}'));
const DRAINING = 'HTTP/1.1 201 Created\r\nFairlead-State: draining\r\nConnection: close\r\nContent-Length: 9\r\n\r\n{"seq":7}';
const drain = (connection) => connection.resume().once('data', () => connection.end(DRAINING));
const ask = (connection) => connection.resume().once('data', (head) => {
  assert.match(`${head}`, /\r\nExpect: 100-continue\r\n.*\r\n$/s);
  connection.write('HTTP/1.1 100 Continue\r\n\r\n');
  drain(connection);
});
const ignore = (connection) => connection.destroy();
const swallow = (connection) => connection.resume().once('data', () => connection.destroy());

// serve gives each connection to the next step, and returns those that are left. The socket is gone after the last one.
async function serve(t, ...steps) {
  const server = net.createServer({ pauseOnConnect: true }, (connection) => {
    steps.shift()(connection);
    if (steps.length === 0) server.close();
  });
  t.after(() => server.close());
  await once(server.listen(socket), 'listening');
  return steps;
}

const inHandler = (call, job = { token: 'token', socket, over: false }) => running.run(job, call);

test('a request that the agent has not read is repeated only in a handler, and never a batch', async (t) => {
  await serve(t, ignore, ignore, ignore, store);
  await assert.rejects(publish('q', '', { socket }), { code: 'outcome_unknown' });
  assert.equal((await inHandler(() => publishBatch('q', [{ data: '' }], { socket })))[0].error.code, 'outcome_unknown');
  assert.equal((await inHandler(() => publish('q', '', { socket }))).seq, 7);
});

test('a lost answer is repeated only for a duplicate, and not for ever', async (t) => {
  const calls = [{ id: 'a' }, {}, { id: 'a', dedup: 'none' }, { id: 'a', dedup: 'unfinished' }, { id: 'a', replace: true }];
  const left = await serve(t, ...Array(calls.length + 3).fill(swallow));
  for (const [n, options] of calls.entries()) {
    await assert.rejects(inHandler(() => publish('q', '', { socket, ...options })), { code: 'outcome_unknown' });
    assert.equal(left.length, calls.length - 1 - n);
  }
});

for (const traced of [false, true]) {
  test(`a draining agent gets a body only when it asks${traced ? ', also through a tracer' : ''}`, async (t) => {
    if (traced) t.mock.method(http, 'request', ((request) => (...args) => request(...args))(http.request));
    await serve(t, drain, swallow, ask, swallow, ask);
    for (let n = 0; n < 2; n++) assert.equal((await inHandler(() => publish('q', 'x', { socket }))).seq, 7);
    assert.deepEqual(await inHandler(() => publishBatch('q', [{ data: '' }], { socket })), [{ seq: 7 }]);
  });
}

test('a wait that is given up does not hide a lost answer', async (t) => {
  await serve(t, swallow);
  let asked = 0;
  await assert.rejects(inHandler(() => publish('q', '', { socket, id: 'a' }), { token: 'token', socket, get over() { return ++asked > 2; } }), { code: 'outcome_unknown' });
  assert.equal(asked, 3);
});

test('a full store is no outage', async (t) => {
  const body = '{"error":{"code":"broker_unavailable","message":"no room","reason":"storage"}}';
  await serve(t, (connection) => connection.resume().once('data', () => connection.end(`HTTP/1.1 503 Full\r\nContent-Length: ${body.length}\r\n\r\n${body}`)));
  await assert.rejects(inHandler(() => publish('q', '', { socket })), { code: 'broker_unavailable' });
});

test('the timeout of a wait applies', async (t) => {
  t.mock.method(console, 'error', () => {});
  await assert.rejects(inHandler(() => wait('q', 1, { socket, timeout: 100 })), { code: 'no_agent' });
});

test('the signal of a wait applies', async (t) => {
  const stop = new AbortController();
  t.mock.method(console, 'error', () => stop.abort()); // when it says that it is still waiting
  await assert.rejects(inHandler(() => wait('q', 1, { socket, signal: stop.signal })), { name: 'AbortError' });
});

test('a context that outlives its handler does not wait', async () => {
  const agent = await new FakeAgent().start();
  let late;
  await publish('q', '');
  await agent.work('q', () => { late = AsyncResource.bind(() => publish('q', '', { socket })); });
  await agent.stop();
  await assert.rejects(late(), { code: 'no_agent' });
});
