import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Offers } from '../lib/offers.js';
import { PrefetchBuffer } from '../lib/prefetch.js';
import { Pulls } from '../lib/pulls.js';

const jobOf = (token, { limit = Infinity, ...fields } = {}) => ({ token, limit, delivery: { queue: 'q', key: 'a', priority: 1, ...fields } });
const tokens = (list) => list.map(({ job }) => job.token);

// invited returns the buffer of a worker with four handlers, which may hold three jobs for each.
function invited(invitation = 'all', offers = new Offers(Offers.memoryFor(4))) {
  const buffer = new PrefetchBuffer(3, 4, offers);
  buffer.noteInvitation(invitation, 'session');
  return buffer;
}

function finish(buffer, count, now) {
  for (let i = 0; i < count; i++) {
    buffer.noteStart(jobOf(0));
    buffer.noteEnd(jobOf(0), now);
  }
}

// hold adds jobs with the tokens 1, 2 and so on, at the time 0.
const hold = (buffer, list, prefetched = true) => list.map((fields, i) => buffer.hold(jobOf(i + 1, fields), new Uint8Array(), prefetched, 0));

test('the allowance is what has ended in 100 ms, from the concurrency up to the limit', () => {
  const buffer = invited();
  finish(buffer, 3, 0);
  assert.equal(buffer.allowance(0), 0);
  finish(buffer, 1, 0);
  assert.equal(buffer.allowance(0), 4);
  finish(buffer, 5, 50);
  assert.deepEqual([100, 101, 151].map((now) => buffer.allowance(now)), [9, 5, 0]);
  finish(buffer, 20, 200);
  assert.equal(buffer.allowance(200), 12);
});

test('while short jobs wait, a pull asks for several', () => {
  const buffer = invited();
  hold(buffer, [{}, {}]);
  assert.deepEqual([12, 11].map((allowance) => buffer.least(allowance)), [2, 0]);
  assert.deepEqual([1, 2].map((free) => new Pulls().open('session', free, 2)?.size), [undefined, 2]);
});

test('only the latest answer invites', () => {
  const buffer = invited();
  finish(buffer, 5, 0);
  const after = (invitation) => {
    buffer.noteInvitation(invitation, 'session');
    return buffer.allowance(0);
  };
  assert.deepEqual([undefined, 'keep_one', 'no_backlog', 'all'].map(after), [0, 5, 0, 5]);
});

test('a job with a lock and an overdue job each end the allowance for a second', () => {
  for (const [fields, from] of [[{ lock: 'account' }, 0], [{}, 200]]) {
    const buffer = invited();
    hold(buffer, [fields]);
    buffer.withdrawOverdue(from);
    finish(buffer, 4, from + 999);
    assert.deepEqual([buffer.allowance(from + 999), buffer.allowance(from + 1000)], [0, 4]);
  }
});

test('a job waits 200 ms, or a twentieth of its time limit', () => {
  const buffer = invited();
  assert.deepEqual(hold(buffer, [{}, { limit: 1000 }, { limit: 60_000 }]), [200, 50, 200]);
  const after = (now) => [tokens(buffer.withdrawOverdue(now)), buffer.nextDeadline()];
  assert.deepEqual([49, 50, 199, 200].map(after), [[[], 50], [[2], 200], [[], 200], [[1, 3], Infinity]]);
});

test("jobs start within the oldest job's queue, by level, tenant and age", () => {
  const buffer = invited();
  hold(buffer, [{}, { queue: 'other', priority: 0 }, {}, { key: 'b' }, { priority: 0 }, { key: 'b' }]);
  assert.deepEqual(tokens([...buffer.start(4, false), ...buffer.start(4, false)]), [5, 4, 1, 2, 3, 6]);
});

test('the last handler is kept from prefetched jobs of a running tenant, also after the invitation', () => {
  const buffer = invited('keep_one');
  buffer.noteInvitation(undefined, 'session');
  hold(buffer, [{}, {}, {}]);
  const [first] = buffer.start(2, false);
  assert.deepEqual([first.job.token, buffer.size], [1, 2]);
  buffer.noteEnd(first.job, 0);
  assert.deepEqual(tokens(buffer.start(1, false)), [2]);
  assert.deepEqual(tokens(buffer.start(1, false)), []);
  buffer.hold(jobOf('pulled for a handler'), new Uint8Array(), false, 0);
  assert.deepEqual(tokens(buffer.start(1, false)), ['pulled for a handler']);
});

test('a stopping worker starts only the jobs that are not prefetched', () => {
  const buffer = invited();
  hold(buffer, [{}]);
  buffer.hold(jobOf(2), new Uint8Array(), false, 0);
  assert.deepEqual(tokens(buffer.start(4, true)), [2]);
});

test('a job is either started by the runner or withdrawn', () => {
  const offers = new Offers(Offers.memoryFor(4));
  const buffer = invited('keep_one', offers);
  hold(buffer, [{}, { key: 'b' }]);
  const [first, second] = buffer.start(4, false);
  assert.ok(offers.close(first.cell));
  assert.deepEqual(tokens(buffer.withdrawOverdue(200)), [2]);
  assert.ok(!offers.close(second.cell));
  hold(buffer, [{}, { key: 'b' }]);
  assert.deepEqual(tokens(buffer.start(1, false)), [2]); // its tenant runs nothing
});

test('a pull asks for no more jobs than the agent allows', () => {
  assert.equal(new Pulls().open('session', 25_000).size, 10_000);
});
