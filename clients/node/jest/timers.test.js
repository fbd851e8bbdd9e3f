'use strict';
// Run by Jest, which replaces the timers and the clock before the client is loaded.
/* global afterEach, beforeEach, expect, jest, test */
jest.useFakeTimers({ now: new Date('2001-01-01') });
const { publish, wait, work } = require('../index.js');
const { FakeAgent } = require('../testing.js');

let agent;
beforeEach(async () => { agent = await new FakeAgent().start(); });
afterEach(() => agent.stop());

test.each([false, true])('a worker with helper: %s runs and retries jobs', async (helper) => {
  await publish('orders', { order: 17 });
  await agent.work('orders', (message) => {
    if (message.attempt === 1) throw new Error('once');
    message.output = message.json().order;
  }, { helper, onError: () => {} });
  expect(agent.settled.map(({ result, output }) => [result, output])).toEqual([['nack', undefined], ['ack', 17]]);
  expect(jest.getTimerCount()).toBe(0);
});

test("a handler's own timers stay fake, and advancing them does not use up a time limit", async () => {
  for (const data of ['first', 'second']) await publish('orders', data, { timeout: '1h' });
  await agent.work('orders', async () => {
    const slept = new Promise((resolve) => { setTimeout(resolve, 86_400_000); });
    jest.runAllTimers();
    await slept;
  });
  expect(agent.settled.map(({ result }) => result)).toEqual(['ack', 'ack']);
});

test('time limits and waits end in real time', async () => {
  const stored = await publish('orders', '', { timeout: 20 });
  expect((await wait('orders', stored, { timeout: 20 })).state).toBe('waiting');
  const stop = new AbortController();
  let reason;
  await work('orders', async (_, { signal }) => {
    await new Promise((resolve) => { signal.addEventListener('abort', resolve); });
    reason = signal.reason.code;
    stop.abort();
  }, { helper: false, signal: stop.signal });
  expect(reason).toBe('timeout');
});
