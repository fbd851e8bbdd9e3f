// Libraries that replace http.request. Each one here sends stray TCP connections to the test's own port.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import http from 'node:http';
import { afterEach, beforeEach, test } from 'node:test';
import { publish, wait } from 'fairlead';
import { FakeAgent } from 'fairlead/testing';

const { request } = http;
let agent;
let stray;
let strayConnections;

beforeEach(async () => {
  agent = await new FakeAgent().start();
  strayConnections = 0;
  stray = http.createServer((_, answer) => answer.end('{}')).on('connection', () => { strayConnections++; }).listen(0, '127.0.0.1');
  await once(stray, 'listening');
});

afterEach(() => {
  http.request = request;
  stray.close().closeAllConnections();
  return agent.stop();
});

function intercept(change) {
  http.request = (options) => request({ ...options, port: stray.address().port, family: 4, headers: { ...options.headers, traceparent: '00-1' }, ...change(options) });
}

// nock 14 and msw 2 connect through the request's own agent, whose default options replace the socket's path with null.
const connectThrough = (own) => Object.assign(new http.Agent(), { createConnection: (options) => own.createConnection({ ...options, ...own.options }) });

for (const [name, change] of Object.entries({
  'wraps the pool': (options) => ({ agent: connectThrough(options.agent) }),
  'drops socketPath': () => ({ socketPath: undefined }),
})) {
  test(`a job reaches the agent through a mock that ${name}`, async () => {
    intercept(change);
    const published = await publish('q', 'x');
    assert.deepEqual([agent.waiting.length, strayConnections], [1, 0]);
    await agent.work('q', (message) => { message.output = message.headers.traceparent; });
    assert.deepEqual([(await wait('q', published)).output, strayConnections], ['00-1', 0]);
  });
}

// msw reads the whole body of a request before it warns about it.
test('a mock does not get the endless request of shared waits', async () => {
  const paths = new Set();
  intercept(({ path }) => { paths.add(path.split('?')[0]); });
  const { seq } = await publish('q', 'x');
  await Promise.all(Array.from({ length: 20 }, () => wait('q', seq, { timeout: 0 })));
  assert.deepEqual([...paths], ['/v1/queues/q/messages', `/v1/queues/q/jobs/${seq}`]);
});

test('a request that has lost both its pool and its socketPath is not sent', async () => {
  intercept(() => ({ agent: undefined, socketPath: undefined }));
  await assert.rejects(publish('q', 'x'), { code: 'no_agent', message: /replaced http.request/ });
  assert.equal(strayConnections, 0);
});
