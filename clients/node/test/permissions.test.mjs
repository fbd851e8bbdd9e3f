// Node's permission model.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { afterEach, beforeEach, test } from 'node:test';
import { promisify } from 'node:util';
import { FakeAgent } from 'fairlead/testing';

let agent;
beforeEach(async () => {
  agent = await new FakeAgent().start();
  agent.publish('q', 'x', {});
});
afterEach(() => agent.stop());

/** Resolves with what a call's result or error prints, in a process that has these permissions. */
async function printed(call, ...flags) {
  const script = `const { job, publish, publishBatch, work } = require('fairlead'); ${call}.catch((error) => console.log(error.code, error.message));`;
  const options = { cwd: import.meta.dirname, timeout: 30_000, killSignal: 'SIGKILL' };
  const model = flags.includes('--permission-audit') ? [] : ['--permission'];
  return (await promisify(execFile)(process.execPath, [...model, '--allow-fs-read=*', ...flags, '-e', script], options)).stdout;
}

const worker = `((stop) => work('q', async (got) => { console.log(await got.step('price', () => 17)); stop.abort(); }, { signal: stop.signal }))(new AbortController())`;

test('without --allow-net, a worker takes no job and names the flag', async () => {
  for (const flags of [['--allow-worker'], []]) assert.match(await printed(worker, ...flags), /^forbidden .*--allow-net/);
  assert.deepEqual([agent.waiting.length, agent.settled.length], [1, 0]);
});

test('without --allow-net, a call names the flag', async () => {
  for (const call of ["publish('q', 'x')", "publishBatch('q', [{ data: 'x' }])", "job('q', 1)"]) assert.match(await printed(call), /^forbidden .*--allow-net/);
});

test('with --allow-net, a worker runs steps', async () => {
  assert.equal(await printed(worker, '--allow-net', '--allow-worker'), '17\n');
});

test('an audit of permissions denies nothing, so a worker runs without --allow-net', async () => {
  assert.equal(await printed(worker, '--permission-audit'), '17\n');
});
