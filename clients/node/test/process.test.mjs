import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { after, before, test } from 'node:test';
import * as imported from 'fairlead';
import { publish } from 'fairlead';
import * as testing from 'fairlead/testing';

const agent = new testing.FakeAgent();
before(() => agent.start());
after(() => agent.stop());

test('import and require give the same', () => {
  const require = createRequire(import.meta.url);
  for (const [name, { default: all, 'module.exports': same = all, ...module }] of Object.entries({ fairlead: imported, 'fairlead/testing': testing })) {
    assert.deepEqual({ ...module }, require(name));
    assert.equal(all, require(name));
    assert.equal(same, all); // what newer versions of Node call it, too
  }
});

// A worker whose handler ends when a line comes in on stdin.
const script = `
  const { work } = require('fairlead');
  const { once } = require('node:events');
  for (let i = 0; i < 12; i++) work('others', () => {}); // as many as one likes
  work('jobs', async () => { await once(process.stdin, 'data'); process.stdin.pause(); }).then(() => console.log('returned'));
`;

async function started(t) {
  const worker = spawn(process.execPath, ['-e', script], { cwd: import.meta.dirname, stdio: ['pipe', 'pipe', 'pipe'] });
  worker.stderr.on('data', (text) => assert.fail(`it prints ${text}`));
  t.after(() => worker.kill('SIGKILL'));
  await publish('jobs', 'a job');
  await agent.until(() => agent.running.size === 1 && agent.pulls.size === 13);
  worker.kill('SIGTERM');
  await agent.until(() => agent.pulls.size === 0);
  return worker;
}

test('SIGTERM finishes what runs, and then the process ends by itself', async (t) => {
  const worker = await started(t);
  worker.stdin.write('go on\n');
  const [[output], [code]] = await Promise.all([once(worker.stdout, 'data'), once(worker, 'exit')]);
  assert.deepEqual([`${output}`, code], ['returned\n', 0]);
  assert.equal(agent.settled.length, 1);
});

test('jobs are settled while a later one of the same pull blocks the thread', async (t) => {
  const own = await new testing.FakeAgent().start();
  for (const data of ['1', '2', 'blocks']) own.publish('jobs', data, {});
  const blocker = `require('fairlead').work('jobs', ({ data }) => { if (data.length > 1) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0); });`;
  const worker = spawn(process.execPath, ['-e', blocker], { cwd: import.meta.dirname, stdio: 'inherit' });
  t.after(() => { worker.kill('SIGKILL'); return own.stop(); });
  await own.until(() => own.settled.length === 2);
  assert.deepEqual(own.settled.map(({ message, result }) => `${message.data} ${result}`), ['1 ack', '2 ack']);
});

test('a later SIGTERM ends the process at once', async (t) => {
  const worker = await started(t);
  const again = setInterval(() => worker.kill('SIGTERM'), 100); // the first few are echoes
  t.after(() => clearInterval(again));
  assert.deepEqual(await once(worker, 'exit'), [null, 'SIGTERM']);
});

test('an abandoned handler does not keep a stopped process alive', { skip: !process.env.LONG_TESTS }, async (t) => {
  const own = await new testing.FakeAgent().start();
  own.publish('jobs', 'hangs', {});
  const stuck = `require('fairlead').work('jobs', () => new Promise(() => setInterval(() => {}, 1000)), { abandonAfter: 100 }).then(() => console.log('returned'));`;
  const worker = spawn(process.execPath, ['-e', stuck], { cwd: import.meta.dirname, stdio: ['ignore', 'pipe', 'ignore'] });
  t.after(() => { worker.kill('SIGKILL'); return own.stop(); });
  await own.until(() => own.running.size === 1);
  await imported.cancel('jobs', (await imported.jobs('jobs').next()).value.seq);
  worker.kill('SIGTERM');
  const [[output], [code]] = await Promise.all([once(worker.stdout, 'data'), once(worker, 'exit')]);
  assert.deepEqual([`${output}`, code], ['returned\n', 0]);
});
