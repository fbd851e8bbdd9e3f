// outboxRow. The tests in client/outbox/dbtest compare its rows and its refusals with a real agent.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defineJob, outboxRow } from '../index.js';

function optionsOf(row) {
  const { data_base64: data, ...options } = JSON.parse(row.options);
  return { data: `${Buffer.from(data, 'base64')}`, ...options };
}

test('JavaScript values become text', () => {
  const row = outboxRow('mail', { b: 1e21, a: 1 }, { key: 42n, ttl: 1000, at: new Date(0), lock: 'l', lockLimit: 2 });
  assert.deepEqual(Object.values(row).slice(0, 3), ['mail', '42', 'null']);
  assert.deepEqual(optionsOf(row), {
    data: '{"b":1e+21,"a":1}', content_type: 'application/json', ttl: '1000ms', at: '1970-01-01T00:00:00.000Z', dedup: 'window', lock: 'l', lock_limit: '2',
  });
});

test('a typed job is validated', async () => {
  const validate = (value) => (Number.isInteger(value.order) ? { value } : { issues: [{ message: 'not a number' }] });
  const receipt = defineJob('mail', 'receipt', { input: { '~standard': { version: 1, vendor: 'test', validate } } });
  const row = await receipt.outboxRow({ order: 17 }, { key: 'acme' });
  assert.deepEqual([row.queue, row.tenant, optionsOf(row)], ['mail', 'acme', { data: '{"order":17}', kind: 'receipt', content_type: 'application/json' }]);
  await assert.rejects(receipt.outboxRow({ order: 'x' }), { code: 'invalid_payload' });
});

test('what PostgreSQL or the relay could not take is refused', () => {
  assert.throws(() => outboxRow('mail', '', { key: '\ud83d' }), /key has half of a surrogate pair/);
  assert.throws(() => outboxRow('mail', '', { headers: { a: '😀'.slice(1) } }), /the header 'a' has half of a surrogate pair/);
  assert.throws(() => outboxRow('mail', '', { headers: { a: '1', A: '2' } }), /given twice/);
  assert.throws(() => outboxRow('mail', '', { at: new Date(-1e15) }), /at is/);
  assert.throws(() => outboxRow('mail', Buffer.alloc((64 << 20) + 1)), { code: 'payload_too_large' });
  assert.throws(() => outboxRow('mail', '', { socket: '/run/other.sock' }), /the relay's agent/);
});
