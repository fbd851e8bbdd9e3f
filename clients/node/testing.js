'use strict';
const { builtin } = require('./lib/builtin.js');
const { randomBytes } = builtin('node:crypto');
const http = builtin('node:http');
const { tmpdir } = builtin('node:os');
const { join } = builtin('node:path');
const { setTimeout, unixNow } = require('./lib/clock.js');
const { FairleadError } = require('./lib/errors.js');
const { History } = require('./lib/fake-history.js');
const { readEvent } = require('./lib/fake-events.js');
const { readLock } = require('./lib/fake-locks.js');
const { FakeSchedules } = require('./lib/fake-schedules.js');
const { frame } = require('./lib/frames.js');
const { ENDED, reference } = require('./lib/lookup.js');
const { MAX_COST, Message } = require('./lib/message.js');
const { payload } = require('./lib/publish.js');
const { signal } = require('./lib/signalling.js');
const { milliseconds, trimId } = require('./lib/values.js');
const { work } = require('./lib/work.js');

const LEVELS = ['high', 'medium', 'low'];
const MAX_KIND = 128; // bytes
const QUEUES = 'queues:'; // begins the name of a capsule that lists its queues
let messages = 0;

function message(data = '', { priority = 0, seq = ++messages, cost, ...fields } = {}) {
  const standard = { key: '', queue: 'test', attempt: 1, max_attempts: 5, headers: {}, fence: 0, token: `test-${seq}`, enqueued_at: Date.now() };
  return Object.assign(new Message({ ...standard, seq, cost, priority: levelOf(priority, LEVELS) }, Buffer.from(payload(data)[0])), fields);
}

const refusal = (text, code = 'bad_request') => new FairleadError(code, text, { status: 400 });

// levelOf returns the level of a name or a number. Numbers have no bound unless a test has named its levels.
function levelOf(text, levels) {
  const named = levels.findIndex((name) => name.toLowerCase() === `${text}`.toLowerCase());
  if (named >= 0) return named;
  if (!/^\d+$/.test(text)) throw refusal(`priority ${text} is none of ${levels.join(', ')}: list your levels in new FakeAgent({ levels })`);
  if (levels !== LEVELS && text >= levels.length) throw refusal(`priority ${text}: use 0 to ${levels.length - 1}`, 'priority_out_of_range');
  return Number(text);
}

// A FakeAgent is lists of messages, and the socket by which workers change them.
class FakeAgent {
  settled = [];
  dead = [];
  waiting = [];
  events = [];
  plans = [];
  running = new Map(); // token -> message
  over = new Set(); // tokens that were settled
  sessions = new Set(); // answers that stay open
  pulls = new Set(); // functions that try to answer
  conditions = new Set(); // functions that try to resolve
  #history = new History();
  #charges = new Map(); // by token and step
  #schedules = new FakeSchedules();
  #turns = []; // queues, the one that was served last at the end
  #subscribers = new Map(); // answer that stays open -> topic

  constructor({ levels = LEVELS, capsules = {}, lease = 60_000, maxAttempts = 5, timeout = 0, maxStepBytes = 1 << 20, giveWay } = {}) {
    Object.assign(this, { levels, capsules, lease, maxAttempts, timeout, maxStepBytes, giveWay });
    this.path = join(tmpdir(), `fairlead-${randomBytes(6).toString('hex')}.sock`);
    this.address = `unix://${this.path}`;
  }

  get schedules() { return this.#schedules.all(); }

  get charges() { return [...this.#charges.values()]; }

  async signal(queue, name, value, to) { return signal(queue, name, value, { ...reference(queue, to), socket: this.address }); }

  timeOut(queue, name, job) {
    this.#history.recipient(queue, reference(queue, job)).steps.endWait(name, 'null', this.maxStepBytes);
    this.#changed();
  }

  async start() {
    this.server = http.createServer((request, answer) => this.#serve(request, answer));
    this.server.keepAliveTimeout = 0; // Node's client would take it for the time limit of each later request, also of a pull that waits
    await new Promise((resolve, reject) => { this.server.once('error', reject).listen(this.path, resolve); });
    this.before = process.env.FAIRLEAD_SOCKET;
    process.env.FAIRLEAD_SOCKET = this.address;
    this.adminBefore = process.env.FAIRLEAD_ADMIN_SOCKET;
    process.env.FAIRLEAD_ADMIN_SOCKET = this.address;
    return this;
  }

  async stop() {
    if (this.before === undefined) delete process.env.FAIRLEAD_SOCKET;
    else process.env.FAIRLEAD_SOCKET = this.before;
    if (this.adminBefore === undefined) delete process.env.FAIRLEAD_ADMIN_SOCKET;
    else process.env.FAIRLEAD_ADMIN_SOCKET = this.adminBefore;
    const stopped = new Promise((resolve) => { this.server.close(resolve); });
    this.server.closeAllConnections();
    await stopped;
  }

  async work(capsule, handler, options) {
    const stop = new AbortController();
    const working = work(capsule, handler, { helper: false, ...options, socket: this.address, signal: stop.signal });
    const queues = this.#queues(capsule);
    const left = () => [...this.#ready(), ...this.running.values()].some(({ queue }) => queues.includes(queue));
    await Promise.race([working, this.until(() => !left())]);
    stop.abort();
    await working;
  }

  until(condition) {
    return new Promise((resolve) => {
      const attempt = () => condition() && this.conditions.delete(attempt) && resolve();
      this.conditions.add(attempt);
      attempt();
    });
  }

  revoke({ token }, reason = 'cancelled') {
    if (this.running.has(token)) this.#history.of(this.running.get(token)).state = 'cancelled';
    this.running.delete(token);
    this.#tell(token, reason);
  }

  #tell(token, reason) {
    for (const session of this.sessions) session.write(line({ event: 'revoked', token, reason }));
    this.#changed();
  }

  // ---- What requests do. Tests of the client replace these to have the agent refuse or forget. ----

  publish(queue, data, headers) {
    const { 'fairlead-priority': level = `${(this.levels.length - 1) >> 1}`, 'fairlead-key': key = '', 'fairlead-id': id = '' } = headers;
    const own = Object.entries(headers).filter(([name]) => name.startsWith('fairlead-header-') || /^trace(parent|state)$/.test(name));
    const { 'fairlead-cost': cost = 1, 'fairlead-timeout': timeout = this.timeout } = headers;
    if (!/^\d+$/.test(cost) || cost > MAX_COST) throw refusal(`the cost ${cost} is not valid: use a whole number from 0 to ${MAX_COST}`);
    if (!(milliseconds(timeout) >= 0)) throw refusal(`the timeout ${timeout} is not valid: use a duration with a unit, such as 10m`);
    const { 'fairlead-kind': kind = '', 'fairlead-dedup': dedup = 'window' } = headers;
    if (Buffer.byteLength(kind) > MAX_KIND) throw refusal(`the job's kind has ${Buffer.byteLength(kind)} bytes, but the limit is ${MAX_KIND}`, 'invalid_header');
    if (!['window', 'unfinished', 'none'].includes(dedup)) throw refusal(`the dedup option ${dedup} is not valid: use "window", "unfinished" or "none"`);
    if (dedup === 'unfinished' && !id) throw refusal('a job with dedup set to "unfinished" needs an id: add an id');
    const stored = message(data, {
      ...readLock(headers),
      ...(kind && { kind }), queue, id: trimId(id), key: decodeURIComponent(key), priority: levelOf(level, this.levels), cost: Number(cost), maxAttempts: this.maxAttempts,
      contentType: headers['content-type'] ?? '', headers: Object.fromEntries(own.map(([name, value]) => [name.replace('fairlead-header-', ''), value])),
    });
    const delayed = milliseconds(headers['fairlead-delay'] ?? 0) > 0 || Date.parse(headers['fairlead-at']) > Date.now();
    if (headers['fairlead-replace']) {
      for (const earlier of id ? this.#history.find(queue, { id, key: stored.key }) : []) {
        if (earlier.state === 'waiting' && (!earlier.pause || ['sleep', 'signal'].includes(earlier.pause))) this.#withdraw(earlier, 'replaced');
      }
    } else {
      const holder = this.#history.holder(stored, headers['fairlead-dedup'], delayed);
      if (holder) return { queue, priority: stored.priority, key: stored.key, seq: holder.message.seq, duplicate: true };
    }
    Object.assign(this.#history.of(stored), { dedup, delayed, timeout: milliseconds(timeout) });
    this.waiting.push(stored);
    return { queue, priority: stored.priority, key: stored.key, seq: stored.seq, duplicate: false };
  }

  take(capsule, most) {
    const queues = this.#queues(capsule);
    const ready = this.#ready().filter(({ queue }) => queues.includes(queue))
      .sort((a, b) => queues.indexOf(a.queue) - queues.indexOf(b.queue) || a.priority - b.priority || a.seq - b.seq);
    const taken = capsule.startsWith(QUEUES) ? this.#inTurns(ready, most) : ready.slice(0, most);
    this.waiting = this.waiting.filter((one) => !taken.includes(one));
    for (const one of taken) this.#start(one);
    return taken;
  }

  settle({ token, progress, ...given }) {
    const done = this.running.get(token);
    if (!done) return this.over.has(token) ? 'already_settled' : 'expired';
    if (progress !== undefined) this.#history.of(done).progress = progress;
    if (given.result === 'extend') return 'ok';
    this.running.delete(token);
    this.over.add(token);
    const settlement = this.#history.of(done).timedOut === token ? { result: 'nack', reason: 'timeout' } : given;
    const [reason, ...frames] = (settlement.reason ?? '').split(/\n(?= {4}at )/);
    this.settled.push({ message: done, delay: '', ...settlement, reason, ...(frames.length > 0 && { stack: frames.join('\n') }) });
    this.#history.settled(done, settlement, this.#nextState(done, settlement.result));
    return 'ok';
  }

  // inTurns takes each next message from the queue that has waited longest for its turn.
  #inTurns(ready, most) {
    const taken = [];
    const last = ({ queue }) => this.#turns.lastIndexOf(queue);
    while (taken.length < most && ready.length > 0) {
      const next = ready.reduce((best, one) => (last(one) < last(best) ? one : best));
      this.#turns = [...this.#turns.filter((queue) => queue !== next.queue), next.queue];
      taken.push(...ready.splice(ready.indexOf(next), 1));
    }
    return taken;
  }

  #start(one) {
    one.token = `${one.seq}-${one.attempt + (one.snoozes ?? 0)}`;
    this.running.set(one.token, one);
    this.#history.started(one);
    const entry = this.#history.of(one);
    if (!entry.timeout) return;
    one.timeoutAt = new Date(unixNow() + entry.timeout);
    setTimeout(() => {
      if (!this.running.has(one.token)) return;
      entry.timedOut = one.token;
      this.#tell(one.token, 'timeout');
    }, entry.timeout).unref();
  }

  #nextState(done, result) {
    if (result === 'ack') return 'done';
    if (result === 'reject' || (result === 'nack' && done.attempt === this.maxAttempts)) {
      this.dead.push(done);
      return 'dead';
    }
    const counted = result === 'snooze' ? { snoozes: done.snoozes + 1 } : { attempt: done.attempt + 1 };
    this.waiting.push(message(done.data, { ...done, cost: done.cost, ...counted }));
    return 'waiting';
  }

  #publishLine(queue, { data_base64: data, content_type: type, key = '', lock = '', headers, ...fields }) {
    const all = { 'content-type': type, 'fairlead-key': encodeURIComponent(key), 'fairlead-lock': encodeURIComponent(lock) };
    for (const [name, value] of Object.entries(fields)) all[`fairlead-${name.replace('_', '-')}`] = value;
    for (const [name, value] of Object.entries(headers)) all[`fairlead-header-${name.toLowerCase()}`] = value;
    try {
      const { seq, duplicate } = this.publish(queue, Buffer.from(data, 'base64'), all);
      return { seq, duplicate };
    } catch ({ code, message: text, reason }) {
      return { error: { code, message: text, reason } };
    }
  }

  async #jobs(queue, { wait = 0, payload: withPayload, ...query }) {
    const found = this.#history.find(queue, query);
    if (query.seq && found.length === 0) throw new FairleadError('unknown_job', `queue ${queue} has no job ${query.seq}`, { status: 404 });
    if (wait) {
      const late = new Promise((resolve) => { setTimeout(resolve, milliseconds(wait)).unref(); });
      await Promise.race([late, this.until(() => found.every(({ state }) => ENDED.has(state)))]);
    }
    const jobs = found.map((entry) => this.#history.view(entry, withPayload === 'true', Boolean(query.seq || query.id)));
    return query.seq ? jobs[0] : { jobs };
  }

  #cancel(queue, named) {
    const counts = { waiting: 0, running: 0 };
    for (const entry of this.#history.find(queue, named.seq ? named : { key: '', ...named })) {
      if (ENDED.has(entry.state)) continue;
      counts[entry.state]++;
      this.#withdraw(entry, 'cancelled');
    }
    return counts;
  }

  #purge(queue) {
    const waiting = this.#history.find(queue, {}).filter(({ state }) => state === 'waiting');
    for (const entry of waiting) this.#withdraw(entry, 'purged');
    return { queue, removed: waiting.length, more: false };
  }

  #subscribe(topic, answer) {
    this.#subscribers.set(answer, topic);
    answer.on('close', () => this.#subscribers.delete(answer));
    answer.write(line({ subscribed: topic }));
  }

  #broadcast(topic, body, type) {
    for (const [answer, wanted] of this.#subscribers) if (wanted === topic) answer.write(line({ data_base64: body.toString('base64'), content_type: type }));
  }

  #withdraw(entry, state) {
    this.waiting = this.waiting.filter(({ seq }) => seq !== entry.message.seq);
    for (const one of this.running.values()) if (one.seq === entry.message.seq) this.revoke(one);
    entry.state = state;
  }

  #ready() { return this.waiting.filter((one) => this.#history.isReady(one)); }

  #queues(capsule) {
    if (capsule.startsWith(QUEUES)) return capsule.slice(QUEUES.length).split(',').map((queue) => queue.trim());
    return this.capsules[capsule] ?? [capsule];
  }

  #changed() {
    for (const attempt of [...this.pulls, ...this.conditions]) attempt();
  }

  async #serve(request, answer) {
    try {
      await this.#answer(request, answer);
    } catch ({ code, message: text, reason, status = 500 }) {
      answer.statusCode = status;
      answer.end(line({ error: { code, message: text, reason } }));
    }
    this.#changed();
  }

  async #answer(request, answer) {
    const { pathname, searchParams } = new URL(request.url, 'http://agent');
    const parts = request.url.split('?')[0].split('/').map(decodeURIComponent); // URL would drop a name such as '..'
    const [, , , name, call, detail] = parts;
    // The client then gives each wait a connection.
    if (call === 'jobs' && detail === 'wait') throw new FairleadError('not_found', 'this agent has no such call', { status: 404 });
    const body = Buffer.concat(await request.toArray());
    const headers = Object.fromEntries(Object.entries(request.headers).map(([name, value]) => [name, Buffer.from(value, 'latin1').toString()]));
    if (pathname === '/v1/session') {
      this.sessions.add(answer);
      answer.on('close', () => this.sessions.delete(answer));
      answer.write(line({ session: `s${this.sessions.size}` }));
    } else if (pathname.startsWith('/v1/session/')) {
      answer.writeHead(204).end();
    } else if (parts[2] === 'messages') {
      this.#serveSteps(parts.slice(3), Object.fromEntries(searchParams), body, answer);
    } else if (call === 'signals') {
      const sent = this.#putSignal(name, detail, `${body}`.trim() || 'true', Object.fromEntries(searchParams));
      answer.writeHead(sent.duplicate ? 200 : 201).end(line(sent));
    } else if (parts[2] === 'keys' || (call === 'keys' && parts[6] === 'plan')) {
      answer.end(line(this.#setPlan(call === 'keys' ? { queue: name, key: detail } : { key: name }, body)));
    } else if (pathname.startsWith('/v1/topics/') && request.method === 'GET') {
      this.#subscribe(name, answer);
    } else if (pathname.startsWith('/v1/topics/')) {
      this.#broadcast(name, body, headers['content-type']);
      answer.writeHead(204).end();
    } else if (pathname.startsWith('/v1/events/')) {
      const seq = this.events.push(readEvent(name, body, headers));
      answer.writeHead(201).end(line({ seq, duplicate: false }));
    } else if (call === 'messages') {
      answer.statusCode = 201;
      answer.end(line(this.publish(name, body, headers)));
    } else if (call === 'schedules') {
      const shown = this.#schedules.serve({ method: request.method, queue: name, name: detail, key: searchParams.get('key'), headers, body });
      answer.writeHead(shown ? 200 : 204).end(shown && line(shown));
    } else if (call === 'batch') {
      answer.end(`${body}`.trim().split('\n').map((text) => line(this.#publishLine(name, JSON.parse(text)))).join(''));
    } else if (detail === 'cancel') {
      answer.end(line(this.#cancel(name, JSON.parse(body))));
    } else if (detail === 'purge') {
      answer.end(line(this.#purge(name)));
    } else if (call === 'jobs') {
      answer.end(line(await this.#jobs(name, { ...Object.fromEntries(searchParams), seq: detail })));
    } else if (call === 'pull') {
      this.#pull(name, searchParams.get('max'), this.#settleAll(body).filter(({ status }) => status !== 'ok'), answer);
    } else {
      answer.end(line({ results: this.#settleAll(body) }));
    }
  }

  #putSignal(queue, name, json, query) {
    if (json === 'null') throw refusal('a signal cannot be null, because that stands for a timeout: send another value');
    const entry = this.#history.recipient(queue, query);
    return { seq: entry.message.seq, duplicate: !entry.steps.endWait(name, json, this.maxStepBytes) };
  }

  #recordCharge({ token, seq, key }, step, cost) { this.#charges.set(`${token} ${step}`, { seq, key, step, cost: Number(cost) }); }

  #serveSteps([token, call, name, action], { cost, timeout }, body, answer) {
    const running = this.running.get(token);
    const entry = running && this.#history.of(running);
    if (!entry || entry.timedOut === token) throw new FairleadError(this.over.has(token) ? 'already_settled' : 'expired', 'this delivery is not running', { status: 409 });
    if (call === 'give-way') {
      answer.end(line({ give_way: Boolean(typeof this.giveWay === 'function' ? this.giveWay(running) : this.giveWay) }));
    } else if (name === undefined) {
      answer.end(entry.steps.list(true).map(line).join(''));
    } else if (action === 'wait') {
      answer.end(line(entry.steps.wait(name, milliseconds(timeout), this.maxStepBytes)));
    } else if (action === 'charge') {
      this.#recordCharge(running, name, cost);
      answer.end(line({ charged: true }));
    } else {
      const { json, created } = entry.steps.put(name, body, this.maxStepBytes, cost && { cost: Number(cost) });
      if (cost) this.#recordCharge(running, name, cost);
      answer.writeHead(created ? 201 : 200).end(json);
    }
  }

  #setPlan(tenant, body) {
    const { plan = null } = body.length ? JSON.parse(body) : {};
    this.plans.push({ ...tenant, plan });
    return { ...tenant, plan: plan ?? '', ...(!tenant.queue && { queues: [] }) };
  }

  #settleAll(body) {
    return body.length ? JSON.parse(body).map((settlement) => ({ token: settlement.token, status: this.settle(settlement) })) : [];
  }

  #pull(capsule, most, failed, answer) {
    const attempt = () => {
      const taken = this.take(capsule, most);
      if (taken.length + failed.length === 0) return;
      this.pulls.delete(attempt);
      answer.end(Buffer.concat([
        ...(failed.length ? [frame({ settle_failed: failed }, Buffer.alloc(0))] : []),
        ...taken.map((one) => frame(this.#delivery(one), one.data)),
      ]));
    };
    attempt();
    if (answer.writableEnded) return;
    this.pulls.add(attempt);
    answer.on('close', () => {
      this.pulls.delete(attempt);
      this.#changed();
    });
  }

  #delivery({ data, contentType, enqueuedAt, cost, maxAttempts, timeoutAt, lockLimit, ...rest }) {
    const times = { enqueued_at: enqueuedAt, timeout_at: timeoutAt, deadline: new Date(unixNow() + this.lease) };
    if (this.giveWay) times.give_way_at = new Date(unixNow());
    return { ...rest, ...times, cost, content_type: contentType, max_attempts: maxAttempts, lock_limit: lockLimit };
  }
}

const line = (value) => `${JSON.stringify(value)}\n`;

module.exports = { FakeAgent, message };
