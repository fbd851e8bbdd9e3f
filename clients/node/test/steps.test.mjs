import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { afterEach, beforeEach, test } from 'node:test';
import { job, jobs, publish, Reject, signal, Snooze, work } from 'fairlead';
import { FakeAgent, message } from 'fairlead/testing';

let agent;
let ran; // the names of the steps whose functions were called
let errors; // what onError was told
beforeEach(async () => {
  [ran, errors] = [[], []];
  agent = await new FakeAgent({ maxAttempts: 2 }).start();
  await publish('jobs', 'x', { id: 'first' });
});
afterEach(() => agent.stop());

const results = () => agent.settled.map(({ result }) => result).join(' ');
const run = (handler, options) => agent.work('jobs', handler, { onError: (error) => errors.push(error), ...options });
const raise = (error) => { throw error; };
const ignore = () => {};
const isFirstRun = (got) => got.attempt + got.snoozes === 1;
const turn = () => new Promise((resolve) => { setImmediate(resolve); });

// steps runs steps in order. The value of each is its name.
async function steps(got, ...names) {
  for (const name of names) assert.equal(await got.step(name, () => { ran.push(name); return name; }), name);
}

function gate() {
  const it = {};
  it.opened = new Promise((resolve) => { it.open = resolve; });
  return it;
}

// intercept lets a test answer requests about steps in the agent's place, by returning true. It returns the methods of those requests.
function intercept(respond) {
  const methods = [];
  const [serve] = agent.server.listeners('request');
  agent.server.removeAllListeners('request').on('request', (request, response) => {
    const aboutSteps = request.url.startsWith('/v1/messages/');
    if (aboutSteps) methods.push(request.method);
    if (!aboutSteps || !respond(request.method, response)) serve(request, response);
  });
  return methods;
}

const refuse = (status, code) => (response) => response.writeHead(status).end(JSON.stringify({ error: { code, message: 'as planned' } }));

test('a job resumes after a failure and a sleep, and its steps may be reordered', async () => {
  await run(async (got) => {
    if (got.attempt === 1) raise(await steps(got, 'a/b', '..', '__proto__'));
    await steps(got, '__proto__', '..', 'new', 'a/b');
    await got.sleep('nap', '1d');
    await steps(got, 'last');
  });
  assert.equal(results(), 'nack snooze ack');
  assert.deepEqual(ran, ['a/b', '..', '__proto__', 'new', 'last']);
});

test('steps belong to the job and not to its id', async () => {
  await publish('jobs', 'x', { id: 'first', dedup: 'none' });
  await run((got) => steps(got, 'a'), { concurrency: 1 });
  assert.deepEqual(ran, ['a', 'a']);
});

test('a value is decoded from JSON in the first run too', async () => {
  const seen = [];
  await run(async (got) => {
    seen.push([await got.step('date', () => new Date(0)), await got.step('nothing', ignore), await got.step('map', () => new Map([['n', 1n]]))]);
    if (got.attempt === 1) raise(new Error('as planned'));
  });
  const values = ['1970-01-01T00:00:00.000Z', null, { n: '1' }];
  assert.deepEqual(seen, [values, values]);
});

test('the first stored value wins', async () => {
  intercept((method, response) => method === 'PUT' && response.end('"earlier"'));
  await run(async (got) => { got.output = await got.step('a', () => 'later'); });
  assert.equal(agent.settled[0].output, 'earlier');
});

test('a job without steps asks nothing', async () => {
  const methods = intercept(ignore);
  await run(async (got) => { got.output = await got.shouldGiveWay(); });
  assert.deepEqual([methods, agent.settled[0].output], [[], false]);
});

for (const [name, end] of Object.entries({ returns: ignore, throws: () => raise(new Error('another error')), rejects: () => raise(new Reject()) })) {
  test(`a pause counts although the handler catches it and ${name}`, async () => {
    const seen = [];
    const swallow = (_, next) => next().catch((error) => seen.push(error));
    await run(async (got) => {
      if (!isFirstRun(got)) return;
      await got.sleep('nap', '1h').catch(ignore);
      await steps(got, 'too early').catch(ignore);
      end();
    }, { middleware: [swallow] });
    assert.equal(results(), 'snooze ack');
    assert.deepEqual([ran, errors, agent.settled[0].cost, seen.map((error) => error instanceof Snooze)], [[], [], undefined, [true]]);
    assert.match(agent.settled[0].reason, /"nap"/);
  });
}

test('a pause keeps the cost that the handler has set', async () => {
  await run((got) => { got.cost = 7; return got.sleep('nap', '1h'); });
  assert.deepEqual([results(), agent.settled[0].cost], ['snooze ack', 7]);
});

test('a pause in one branch of Promise.all waits for the steps of the others', async () => {
  const paused = gate();
  agent.giveWay = isFirstRun;
  await run((got) => Promise.all([
    steps(got, 'a', 'b').finally(paused.open),
    got.step('slow', async () => { await paused.opened; await turn(); ran.push('slow'); }).then(() => steps(got, 'next')),
  ]));
  assert.deepEqual([results(), ran, errors], ['snooze ack', ['a', 'slow', 'next', 'b'], []]);
});

test('the shortest of parallel sleeps counts, and one that is not awaited yet is no unhandled rejection', async () => {
  await run(async (got) => {
    for (const sleep of ['5h', '1h', '9h'].map((duration) => got.sleep(duration, duration))) await sleep;
  });
  assert.deepEqual(agent.settled.map(({ delay }) => Math.round(Number.parseInt(delay || '0', 10) / 3600_000)), [1, 5, 9, 0]);
});

for (const [name, error, want] of [['wins', new Error('no model'), 'nack'], ['loses if it is an abort', AbortSignal.abort().reason, 'snooze']]) {
  test(`the error of a step that is under way at a pause ${name}`, async () => {
    const paused = gate();
    agent.giveWay = true;
    await run((got) => isFirstRun(got) && Promise.all([steps(got, 'a', 'b').finally(paused.open), got.step('slow', () => paused.opened.then(() => raise(error)))]));
    assert.equal(results(), `${want} ack`);
  });
}

for (const combine of ['all', 'allSettled']) {
  test(`a step's error just before a pause wins if the handler throws it after Promise.${combine}`, async () => {
    await run(async (got) => {
      if (isFirstRun(got)) raise((await Promise[combine]([got.step('flaky', () => raise(new Error('no model'))), got.sleep('nap', '1h')]))[0].reason);
    });
    assert.deepEqual([results(), agent.settled[0].reason], ['nack ack', 'Error: no model']);
  });
}

test("a step's error that the handler has dealt with does not spoil a later pause", async () => {
  await run(async (got) => {
    await got.step('flaky', () => raise(new Error('no model'))).catch(ignore);
    await got.sleep('nap', '1h');
  });
  assert.equal(results(), 'snooze ack');
});

test('a failure waits for parallel steps, so that they do not run again', async () => {
  const failed = gate();
  await run((got) => Promise.all([
    got.step('flaky', () => got.attempt === 1 && raise(new Error('no model'))).finally(failed.open),
    got.step('slow', async () => { await failed.opened; await turn(); ran.push('slow'); }),
  ]));
  assert.deepEqual([results(), ran], ['nack ack', ['slow']]);
});

test('a step that nobody awaits still fails its attempt', async () => {
  await run((got) => { got.step('forgotten', () => got.attempt === 1 && raise(new Error('no model'))); });
  assert.equal(results(), 'nack ack');
});

test('a step cannot begin after its handler has ended', async () => {
  const kept = [];
  await publish('jobs', 'with a step');
  await run((got) => kept.push(got) && !got.id && got.step('a', ignore));
  for (const got of kept) await assert.rejects(steps(got, 'late'), /handler has ended/);
  assert.deepEqual([kept.length, ran], [2, []]);
});

const many = async (got, count, value) => { for (let i = 1; i <= count; i++) await got.step(`part-${i}`, () => value); };
for (const [name, [call, result, reason]] of Object.entries({
  'a name twice': [(got) => steps(got, 'a', 'a'), 'nack', /"a" was already used/],
  'a nested step': [(got) => got.step('outer', () => turn().then(() => got.sleep('inner', 0))), 'nack', /"inner" is nested in step "outer"/],
  'no name': [(got) => got.step(undefined, ignore), 'nack', /name undefined is not valid/],
  'half a character': [(got) => got.step('\ud800', ignore), 'nack', /is not valid/],
  'a promise for a function': [(got) => got.step('eager', turn()), 'nack', /"eager" needs a function/],
  'a value that is not JSON': [(got) => got.step('odd', () => ignore), 'nack', /"odd" cannot be written as JSON/],
  'a promise in a value': [(got) => got.step('all', () => [turn()]), 'nack', /"all" cannot be written as JSON.*await/],
  'an unread response': [(got) => got.step('fetch', () => new Response('text')), 'nack', /"fetch" cannot be written as JSON.*read/],
  'a Buffer in a value': [(got) => got.step('file', () => ({ pdf: Buffer.from('%PDF') })), 'nack', /"file" cannot be written as JSON.*base64/],
  'an ArrayBuffer': [(got) => got.step('file', () => new ArrayBuffer(4)), 'nack', /"file" cannot be written as JSON.*base64/],
  'a long name': [(got) => got.step('é'.repeat(65), ignore), 'reject', /ééé.*130 bytes/],
  'a large value': [(got) => got.step('bulky', () => 'x'.repeat(256 << 10)), 'reject', /"bulky"/],
  'too many bytes': [(got) => many(got, 5, 'x'.repeat((256 << 10) - 2)), 'reject', /"part-5"/],
  'too many steps': [(got) => many(got, 1001, 1), 'reject', /"part-1001"/],
})) {
  test(`${name} cannot be swallowed`, async () => {
    await run((got) => isFirstRun(got) && call(got).catch(ignore));
    assert.equal(agent.settled[0].result, result);
    assert.match(agent.settled[0].reason, reason);
  });
}

test('a typed array is stored as a list of numbers', async () => {
  const value = await message('x').step('embed', () => [new Float32Array([0.5, 2]), new BigInt64Array([7n])]);
  assert.deepEqual(value, [[0.5, 2], ['7']]);
});

test('a sleep refuses a bad duration before it stores anything, and the value of another step', async () => {
  await run(async (got) => {
    if (got.attempt === 2) return got.sleep('a', 0).catch(ignore);
    for (const wrong of ['3655d', '30', NaN, undefined]) await assert.rejects(got.sleep('a', wrong), { name: 'RangeError', message: /^step "a" cannot sleep for/ });
    await assert.rejects(got.sleepUntil('a', '2020-01-02T03:04:05'), /"a" cannot sleep until/);
    return raise(await got.step('a', () => '1'));
  });
  assert.match(agent.settled[1].reason, /not a waking time/);
  assert.deepEqual((await job('jobs', { id: 'first' })).steps.map(({ name }) => name), ['a']);
});

test('an aborted sleep does not pause the job, but one that nobody awaits does', async () => {
  await run(async (got) => {
    const race = new AbortController();
    const limit = got.sleep('limit', '1h', { signal: race.signal });
    await Promise.race([steps(got, 'call'), limit]);
    race.abort();
    await assert.rejects(limit, { name: 'AbortError' });
    await got.sleepUntil('past', '2020-01-02T03:04:05Z');
    got.sleep('forgotten', '1d');
  });
  assert.equal(results(), 'snooze ack');
  assert.match(agent.settled[0].reason, /"forgotten"/);
});

test('only a pause is kept from becoming an unhandled rejection', () => {
  const program = `const { Pause, ignoreUnhandledPauses } = require('../lib/pause.js');
    ignoreUnhandledPauses();
    const late = Promise.reject(new Error('wrapped', { cause: new Pause(0) }));
    setImmediate(() => late.catch(() => setImmediate(() => Promise.reject(new Error('a real mistake')))));`;
  const { status, stderr } = spawnSync(process.execPath, ['-e', program], { cwd: new URL('.', import.meta.url), encoding: 'utf8' });
  assert.deepEqual([status, stderr.match(/^Error: .*|Warning/gm)], [1, ['Error: a real mistake']]);
});

test('only an advised snooze of zero is a pause', async () => {
  agent.giveWay = true;
  const snoozes = [new Snooze(0), new Snooze(1), new Snooze(0, { scope: 'key' }), new Snooze(0)];
  await run(async (got) => snoozes.length > 0 && (isFirstRun(got) || await got.shouldGiveWay()) && raise(snoozes.shift()));
  assert.deepEqual(agent.settled.map(({ pause }) => pause ?? ''), ['', '', '', 'give_way', '']);
});

test('a lookup shows a pause', async () => {
  const stop = new AbortController();
  await work('jobs', (got) => {
    stop.abort();
    got.progress = 1;
    return got.sleep('nap', '1h');
  }, { signal: stop.signal, concurrency: 1, helper: false });
  const { paused, pausedUntil, progress } = (await jobs('jobs', { state: 'retrying' }).next()).value;
  assert.deepEqual([paused, pausedUntil.getTime() > Date.now(), progress, agent.settled[0].no_work], ['sleep', true, 1, true]);
});

test('a job gives way only after it has stored a step', async () => {
  agent.giveWay = true;
  await run(async (got) => {
    assert.ok(got.giveWayAt instanceof Date && await got.shouldGiveWay());
    await steps(got, 'a', 'b', 'c');
  });
  assert.deepEqual([results(), ran, agent.settled[0].delay], ['snooze snooze ack', ['a', 'b', 'c'], '0ms']);
});

test('a job asks to give way at most once a second, and a failure means no', async () => {
  agent.giveWay = () => true;
  const methods = intercept((method, response) => method === 'POST' && refuse(503, 'broker_unavailable')(response));
  const began = performance.now();
  await run((got) => steps(got, ...'abcdefghijklmnopqrstuvwxyz'));
  const asked = methods.filter((method) => method === 'POST').length;
  assert.ok(asked >= 1 && asked <= 1 + (performance.now() - began) / 1000, `it asked ${asked} times`);
  assert.equal(results(), 'ack');
});

test('a stopping worker pauses only before a new step', async () => {
  const stop = new AbortController();
  await work('jobs', async (got) => {
    if (got.attempt === 1) raise(await steps(got, 'a'));
    stop.abort();
    assert.ok(await got.shouldGiveWay());
    await steps(got, 'a', 'b');
  }, { signal: stop.signal, onError: ignore });
  assert.deepEqual([results(), ran, agent.settled[1].delay], ['nack snooze', ['a'], '0ms']);
  assert.match(agent.settled[1].reason, /"b".*stopping/);
});

const line = '{"name":"other","value":1}\n';
const raw = (text) => (response) => response.socket.end(text);
for (const [name, [method, replies, requests, result, reason = /^$/]] of Object.entries({
  'a read is repeated': ['GET', [refuse(503, 'broker_unavailable'), refuse(504, 'outcome_unknown')], 'GET GET GET PUT', 'ack'],
  'a write is repeated': ['PUT', [refuse(503, 'overloaded'), refuse(504, 'outcome_unknown'), raw('HTTP')], 'GET PUT PUT PUT PUT', 'ack'],
  'an unchecked delivery is repeated': ['PUT', [refuse(409, 'unavailable')], 'GET PUT PUT', 'ack'],
  'a cut-off read is repeated': ['GET', [raw(`HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n${line}`)], 'GET GET PUT', 'ack'],
  'a read without a length is repeated': ['GET', [raw('HTTP/1.1 200 OK\r\n\r\n')], 'GET GET PUT', 'ack'],
  'a garbled read fails': ['GET', [(response) => response.end(`${line}{"name":"a"`)], 'GET', 'nack', /not valid/],
  'a failed read fails': ['GET', [refuse(500, 'internal')], 'GET', 'nack', /internal/],
  'an unknown token fails': ['GET', [refuse(404, 'unknown')], 'GET', 'nack', /as planned$/],
  'a queue without steps fails': ['GET', [refuse(409, 'needs_steps')], 'GET', 'nack', /needs_steps/],
  'a full stream fails': ['PUT', [refuse(429, 'queue_full')], 'GET PUT', 'nack', /queue_full/],
  'a lost lease fails': ['PUT', [refuse(409, 'expired')], 'GET PUT', 'nack', /expired/],
  'a 413 rejects': ['PUT', [refuse(413, 'payload_too_large')], 'GET PUT', 'reject', /step "a"/],
})) {
  test(`${name}, although the handler catches everything`, async () => {
    const methods = intercept((asked, response) => asked === method && replies.shift()?.(response));
    await run((got) => isFirstRun(got) && steps(got, 'a').catch(ignore));
    assert.deepEqual([agent.settled[0].result, methods.join(' '), ran], [result, requests, requests.includes('PUT') ? ['a'] : []]);
    assert.match(agent.settled[0].reason, reason);
  });
}

test('a revoked job stops repeating', async () => {
  const methods = intercept((_, response) => {
    if (methods.length === 2) agent.revoke([...agent.running.values()][0], 'lease_lost');
    return refuse(503, 'broker_unavailable')(response);
  });
  let thrown;
  await run((got) => steps(got, 'a').catch((error) => { thrown = error; }));
  assert.deepEqual([thrown.code, ran, errors], ['lease_lost', [], []]);
});

test('many parallel steps cause no warning', async () => {
  const warning = Promise.race([once(process, 'warning'), run((got) => Promise.all([...'abcdefghijklmnopqrstuvwxyz'].map((name) => steps(got, name))))]);
  assert.deepEqual([await warning, ran.length], [undefined, 26]);
});

test('a lookup has the steps of a dead job, and a list omits them', async () => {
  await run(async (got) => raise(new Reject(await got.step('a', () => ({ made_at: 'text' })))));
  const [brief, full] = [await job('jobs', { id: 'first' }), await job('jobs', { id: 'first' }, { payload: true })];
  assert.deepEqual(brief.steps, [{ name: 'a', at: new Date(brief.steps[0].at.getTime()) }]);
  assert.deepEqual(full.steps[0].value, { made_at: 'text' });
  assert.equal((await jobs('jobs').next()).value.steps, undefined);
});

test('a lookup has the estimates', async () => {
  const answer = { state: 'waiting', place: 0, expected_at: '2026-01-02T03:04:05Z', at_least: true };
  agent.server.removeAllListeners('request').on('request', (_, response) => response.end(JSON.stringify(answer)));
  const { place, expectedAt, atLeast } = await job('jobs', 1);
  assert.deepEqual([place, expectedAt, atLeast], [0, new Date(answer.expected_at), true]);
});

test('the message of a test runs steps without an agent', async () => {
  const got = message('x');
  await got.sleep('nap', '1h');
  assert.deepEqual([await got.step('a', () => new Date(0)), await got.shouldGiveWay()], ['1970-01-01T00:00:00.000Z', false]);
  await assert.rejects(got.step('a', ignore), /already used/);
});

test('steps beside an open wait do not each read the list, and its signal still wins', async () => {
  const asked = gate();
  const methods = intercept((method) => { if (method === 'POST') asked.open(); });
  let winner;
  await run(async (got) => {
    const cancelled = got.waitFor('cancel', { timeout: '1h' });
    await got.step('0', () => asked.opened);
    for (let page = 1; page < 59; page++) await got.step(`${page}`, ignore);
    winner = await Promise.race([got.step('last', async () => { await signal('jobs', 'cancel', 'cancelled', { id: 'first' }); }), cancelled]);
  });
  // The run reads at its start, after each of the first ten steps, and once the signal has come.
  assert.deepEqual([results(), winner, methods.filter((method) => method === 'GET').length], ['ack', 'cancelled', 12]);
});
