import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { mkdtempDisposableSync } from 'node:fs';
import http from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { work } from 'fairlead';
import { frame } from '../lib/frames.js';

// A Script is an agent whose pulls the test answers. A job's token is also its payload.
class Script {
  settled = []; // every settlement that has arrived, also in a refused request
  sessions = [];
  refuses = () => 0; // returns the status with which a list of settlements fails
  #pulls = [];
  #changes = new EventEmitter();
  #folder = mkdtempDisposableSync(join(tmpdir(), 'fl-'));
  #server = http.createServer((request, answer) => this.#serve(request, answer).then(() => this.changed()));
  #quick = 0;
  socket = join(this.#folder.path, 'agent.sock');

  constructor() { this.#server.listen(this.socket); }

  close() {
    this.#server.close();
    this.#server.closeAllConnections();
    this.#folder.remove();
  }

  changed() { this.#changes.emit('change'); }

  async until(condition) { while (!condition()) await once(this.#changes, 'change'); }

  async pull() {
    await this.until(() => this.#pulls.length > 0);
    return this.#pulls.shift();
  }

  quickJobs(count) { return Array.from({ length: count }, () => `quick ${++this.#quick}`); }

  // warmUp runs quick jobs until the worker asks for so many at once. It returns that pull, when no other job is left.
  async warmUp(size) {
    for (let round = 0; ; round++) {
      const pull = await this.pull();
      await this.until(() => this.settled.filter(({ token }) => token.startsWith('quick')).length === this.#quick);
      if (pull.max >= size) return pull;
      pull.answer(round % 2 ? [] : this.quickJobs(pull.max)); // the pull after an empty answer finds nothing waiting
    }
  }

  unstarted() { return this.settled.filter(({ result }) => result === 'unstarted').map(({ token }) => token); }

  revoke(token) { this.sessions.at(-1).write(`${JSON.stringify({ event: 'revoked', token, reason: 'lease_lost' })}\n`); }

  async #serve(request, answer) {
    const { pathname, searchParams: query } = new URL(request.url, 'http://agent');
    const list = JSON.parse(`${Buffer.concat(await request.toArray())}` || '[]');
    this.settled.push(...list);
    if (this.refuses(list)) {
      answer.writeHead(this.refuses(list)).end(JSON.stringify({ error: { code: 'refused', message: 'as scripted' } }));
    } else if (pathname === '/v1/session') {
      answer.write(`${JSON.stringify({ session: `s${this.sessions.push(answer)}` })}\n`);
    } else if (pathname.endsWith('/pull')) {
      const { 'fairlead-slots': slots, 'fairlead-handlers': handlers } = request.headers;
      const respond = (jobs, invitation = 'all') => answer.writeHead(200, invitation ? { 'Fairlead-Prefetch': invitation } : {}).end(Buffer.concat(jobs.map(frameOf)));
      const max = Number(query.get('max'));
      this.#pulls.push({ max, session: query.get('session'), asks: { max, slots, handlers, wait: query.get('wait') }, answer: respond });
    } else {
      answer.end(JSON.stringify({ results: list.map(({ token }) => ({ token, status: 'ok' })) }));
    }
  }
}

function frameOf(job) {
  const { token, ...fields } = typeof job === 'string' ? { token: job } : job;
  const times = { enqueued_at: new Date(), deadline: new Date(Date.now() + 3600_000) };
  return frame({ token, seq: 1, queue: 'q', key: 'a', priority: 0, attempt: 1, snoozes: 0, ...times, ...fields }, Buffer.from(token));
}

// begin starts a worker with two handlers, whose clock stands still. A job that is not quick runs until the test ends it.
function begin(t, { onStart, ...options } = {}) {
  const agent = new Script();
  const controller = new AbortController();
  const worker = { now: 0, started: [], problems: [], messages: {}, ends: {} };
  t.mock.method(performance, 'now', () => worker.now);
  const handle = (message) => {
    const token = `${message.data}`;
    if (token.startsWith('quick')) return undefined;
    worker.started.push(token);
    worker.messages[token] = message;
    onStart?.(controller);
    agent.changed();
    return new Promise((resolve) => { worker.ends[token] = resolve; });
  };
  const onError = (problem) => worker.problems.push(problem.code);
  const working = work('q', handle, { concurrency: 2, prefetch: 3, helper: false, socket: agent.socket, signal: controller.signal, onError, ...options });
  worker.stop = () => {
    controller.abort();
    for (const end of Object.values(worker.ends)) end();
    return working;
  };
  t.after(() => worker.stop().finally(() => agent.close()));
  return [agent, worker];
}

// fill has the jobs 1 and 2 run, and the others wait. It returns the next pull.
async function fill(agent, worker, others) {
  (await agent.warmUp(8)).answer(['1', '2', ...others]);
  await agent.until(() => worker.started.length === 2);
  return agent.pull();
}

test('a bad prefetch is refused', async () => {
  for (const prefetch of [-1, 1.5, '2', true, null, 100_001]) {
    await assert.rejects(work('q', () => {}, { prefetch, signal: AbortSignal.abort() }), { name: 'RangeError', message: /^prefetch is .* from 0 to 100000$/ });
  }
});

test('a worker without the option neither asks nor follows an invitation', async (t) => {
  const [agent] = begin(t, { prefetch: undefined });
  for (let i = 0; i < 5; i++) {
    const pull = await agent.pull();
    assert.deepEqual(pull.asks, { max: 2, slots: '2', handlers: undefined, wait: '30s' });
    pull.answer(agent.quickJobs(2));
  }
});

test('a pull declares the allowance, leaves out the waiting jobs, and is brief', async (t) => {
  const [agent, worker] = begin(t);
  assert.deepEqual((await fill(agent, worker, ['3', '4'])).asks, { max: 4, slots: '8', handlers: '2', wait: '100ms' });
});

test('a worker that has finished nothing in 100 ms pulls only for its handlers', async (t) => {
  const [agent, worker] = begin(t);
  const pull = await agent.warmUp(8);
  worker.now = 101;
  pull.answer([]);
  assert.deepEqual((await agent.pull()).asks, { max: 2, slots: '2', handlers: '2', wait: '30s' });
});

test('waiting jobs still start when the invitation ends, and only then does the worker pull again', async (t) => {
  const [agent, worker] = begin(t);
  (await agent.warmUp(8)).answer(['1', '2', '3'], 'keep_one');
  (await agent.pull()).answer([], '');
  await agent.until(() => worker.started.length === 1);
  agent.revoke('3');
  await agent.until(() => agent.unstarted().length === 1);
  worker.ends[1]();
  await agent.until(() => worker.started.length === 2);
  assert.deepEqual((await agent.pull()).asks, { max: 1, slots: '2', handlers: '2', wait: '30s' });
});

test('a job with a lock ends the allowance', async (t) => {
  const [agent] = begin(t);
  (await agent.warmUp(8)).answer([{ token: '1', lock: 'account' }]);
  assert.deepEqual((await agent.pull()).asks, { max: 1, slots: '2', handlers: '2', wait: '30s' });
});

test('a job goes back early if its time limit is short, and a job that starts keeps its limit', async (t) => {
  const [agent, worker] = begin(t);
  const [soon, later] = [new Date(Date.now() + 2000), new Date(Date.now() + 3600_000)];
  await fill(agent, worker, [{ token: '3', timeout_at: later }, { token: '4', timeout_at: soon }, '5']);
  worker.now = 100;
  await agent.until(() => agent.unstarted().length > 0);
  assert.deepEqual(agent.settled.at(-1), { token: '4', result: 'unstarted' });
  worker.ends[1]();
  await agent.until(() => worker.started.length === 3);
  assert.deepEqual(worker.messages[3].timeoutAt, later);
  worker.now = 200;
  await agent.until(() => agent.unstarted().length > 1);
  await worker.stop();
  assert.deepEqual([agent.unstarted(), worker.started, worker.problems], [['4', '5'], ['1', '2', '3'], []]);
});

test('a revoked job goes back, also if the revocation overtakes it', async (t) => {
  const [agent, worker] = begin(t);
  const pull = await fill(agent, worker, ['3', '4']);
  agent.revoke('5');
  agent.revoke('3');
  await agent.until(() => agent.unstarted().length === 1); // revocations keep their order
  pull.answer(['5', '6']);
  await agent.until(() => agent.unstarted().length === 2);
  worker.ends[1]();
  worker.ends[2]();
  await agent.until(() => worker.started.length === 4);
  assert.deepEqual([agent.unstarted(), worker.started, worker.problems], [['3', '5'], ['1', '2', '4', '6'], []]);
});

test('a handler that stops the worker keeps the next prefetched job from its free handler', async (t) => {
  const [agent, worker] = begin(t, { onStart: (controller) => controller.abort() });
  (await agent.warmUp(8)).answer(['1', '2', '3']);
  await agent.until(() => agent.unstarted().length === 2);
  await worker.stop();
  assert.deepEqual([agent.unstarted(), worker.started, worker.problems], [['2', '3'], ['1'], []]);
});

test('the end of a session drops its waiting jobs and its unconfirmed results', async (t) => {
  const [agent, worker] = begin(t);
  const pull = await fill(agent, worker, ['3', '4']);
  agent.refuses = (list) => (list.length > 0 ? 503 : 0);
  agent.revoke('3');
  await agent.until(() => agent.unstarted().length > 0);
  agent.sessions[0].end();
  await agent.until(() => agent.sessions.length === 2);
  agent.refuses = () => 0;
  await agent.until(() => agent.settled.some(({ result }) => result === 'extend'));
  const before = agent.settled.findIndex(({ result }) => result === 'extend');
  pull.answer(['5']);
  worker.ends[1]();
  const next = await agent.pull();
  assert.deepEqual([next.session, next.asks], ['s2', { max: 1, slots: '1', handlers: '1', wait: '1s' }]);
  await worker.stop();
  assert.deepEqual([new Set(agent.settled.slice(before).map(({ token }) => token)), worker.started], [new Set(['1', '2']), ['1', '2']]);
});

test('a result that an older agent refuses is dropped, and the others still arrive', async (t) => {
  const [agent, worker] = begin(t);
  await fill(agent, worker, ['3', '4']);
  agent.refuses = (list) => (list.some(({ result }) => result === 'unstarted') ? 400 : 0);
  worker.now = 200;
  await agent.until(() => agent.unstarted().length === 4); // together, and then each alone
  await worker.stop();
  assert.deepEqual([agent.unstarted().toSorted(), worker.problems], [['3', '3', '4', '4'], []]);
  assert.deepEqual(agent.settled.slice(-2), [{ token: '1', result: 'ack' }, { token: '2', result: 'ack' }]);
});

test('jobs go back while a handler blocks the thread, also those that had a free handler', async (t) => {
  const agent = new Script();
  const script = `require('fairlead').work('q', ({ data }) => {
    if (data.length === 1) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0);
  }, { concurrency: 4, prefetch: 3, socket: process.argv[1] });`;
  const worker = spawn(process.execPath, ['-e', script, agent.socket], { cwd: import.meta.dirname, stdio: 'inherit' });
  t.after(() => { worker.kill('SIGKILL'); agent.close(); });
  (await agent.warmUp(6)).answer(['1', '2', '3', '4', '5', '6']);
  await agent.until(() => agent.unstarted().length >= 5);
  assert.deepEqual(agent.unstarted().slice(-5), ['2', '3', '4', '5', '6']);
});
