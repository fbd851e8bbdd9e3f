'use strict';
const { builtin } = require('./builtin.js');
const { setMaxListeners } = builtin('node:events');
const { writeSync } = builtin('node:fs');
const { Acks } = require('./acks.js');
const { clearInterval, clearTimeout, performance, setImmediate, setInterval, setTimeout, sleep, unixNow } = require('./clock.js');
const { FairleadError } = require('./errors.js');
const { frames } = require('./frames.js');
const { Job } = require('./job.js');
const { Offers } = require('./offers.js');
const { PrefetchBuffer, WINDOW } = require('./prefetch.js');
const { Pulls } = require('./pulls.js');
const { encode, first, isolate, isRefusal } = require('./settlements.js');
const { call, exchange, lines, open, pools } = require('./socket.js');
const { Watchdog } = require('./watchdog.js');

const PAUSE = 200; // ms until the agent is asked again
const PATIENCE = 10_000; // ms that a worker without work waits for its last settlements to be confirmed
const LINGER = 20; // ms that a settlement waits for a pull to travel with
const TICK = 250; // ms between looks at time limits and progress
const MAX_SLOTS = 100_000; // that a pull may declare

/** Returns the percent-encoded host name, or '' if a sandbox hides it. @type {() => string} */
function encodedHost() {
  try {
    return encodeURIComponent(builtin('node:os').hostname());
  } catch {
    return '';
  }
}

// A Worker talks to the agent for the Runner at the other end of its port, which calls the handler.
// It is a few sets. What happens changes them and asks for a turn, and the turn does what follows from them.
class Worker {
  held = new Map(); // token -> Job
  running = 0; // handlers
  unstarted = []; // the tokens of those that the runner has not reported as started
  started = 0; // how many it has reported so far, which is the position of the first of those
  warned = new Set(); // codes
  ended = new Set(); // jobs to be settled
  endedSince = 0; // when the oldest of their handlers has ended
  extended = new Set(); // jobs to be extended
  session = undefined; // its id, while the agent is there
  earlier = new Set(); // jobs whose handlers an earlier session has started, and that still run
  pulls = new Pulls();
  giveBackAt = Infinity; // when the timer for waiting jobs is due
  stopping = new AbortController();
  over = new AbortController();

  constructor(port, { capsule, concurrency, prefetch, lease, socket, abandonAfter, helper, processName, ackMemory, offerMemory }) {
    Object.assign(this, { port, capsule, concurrency, lease, socket, helper, processName });
    this.credit = concurrency; // slots that the runner has reported free
    this.acks = new Acks(ackMemory);
    this.buffer = prefetch > 0 ? new PrefetchBuffer(prefetch, concurrency, new Offers(offerMemory)) : undefined;
    this.watchdog = new Watchdog(concurrency, abandonAfter);
    this.path = `/v1/capsules/${encodeURIComponent(capsule)}/pull?${lease ? `lease=${lease}&` : ''}`;
  }

  // run resolves after stop, when all is settled.
  async run() {
    setMaxListeners(0, this.over.signal, this.stopping.signal); // any number of requests end with them
    const finished = new Promise((resolve) => { this.finish = resolve; });
    this.port.on('message', (said) => {
      this.collect();
      if (typeof said === 'string') this.end({ token: said, result: 'ack' });
      else this[said[0]](said[1], said[2]);
    });
    const ticks = setInterval(() => this.watch(performance.now()), TICK);
    const session = this.keepSession();
    await finished;
    clearInterval(ticks);
    clearTimeout(this.giveBackTimer);
    globalThis.clearTimeout(this.patience);
    this.over.abort();
    for (const job of this.held.values()) {
      job.forget();
      if (job.settlement && !job.givenBack) this.tell(new FairleadError('unavailable', 'the agent did not confirm this result in time: the job may be delivered again'), job);
    }
    // The program may exit as soon as it hears this, and Node aborts if that ends a thread which is still closing a request.
    await session;
    await this.reporting;
    await sleep(0);
    this.port.postMessage(['over', this.problem && plain(this.problem)]);
  }

  // The runner calls end, ready, progress, alive, pong and stop.

  end(settlement, knewOfRevocation = false) {
    const job = this.held.get(settlement.token);
    // A handler that blocks its thread can end before the runner hears of the time limit.
    if (job.void && !knewOfRevocation && ['ack', 'snooze'].includes(settlement.result)) {
      this.tell(new FairleadError(job.revoked, `message ${job.delivery.seq} of ${job.delivery.queue} was revoked: ${job.revoked}`), job);
    }
    job.end(settlement);
    this.running--;
    this.buffer?.noteEnd(job, performance.now());
    this.earlier.delete(job);
    this.watchdog.abandoned.delete(job);
    if (this.ended.size === 0) this.endedSince = performance.now();
    if (job.cutOff) this.settled(job, 'expired');
    else this.ended.add(job);
    this.later();
  }

  ready(started, freed) {
    this.unstarted.splice(0, started);
    this.started += started;
    this.credit += freed;
    this.soon();
  }

  progress(token, json) {
    Object.assign(this.held.get(token) ?? {}, { progress: json, progressed: true });
  }

  // alive answers a probe. Only now is it known which of the abandoned handlers hang, and which just waited for a blocked thread.
  alive() {
    this.watchdog.probedAt = Infinity;
    const error = this.watchdog.error(performance.now());
    if (error) this.stop(error);
    this.soon();
  }

  pong() { this.watchdog.pingedAt = Infinity; }

  stop(problem) {
    if (!this.stopped) this.report('stop');
    if (!this.stopped && problem) this.port.postMessage(['stop']); // so that jobs pause before their next step
    this.stopped = true;
    this.watchdog.stoppingSince = Math.min(this.watchdog.stoppingSince, performance.now());
    this.problem ??= problem;
    this.stopping.abort();
    if (this.buffer) this.startWaiting();
    this.soon();
  }

  // collect ends the jobs whose acks are in shared memory. It comes before anything that depends on which handlers still run.
  collect() {
    for (let at = this.acks.take(); at !== undefined; at = this.acks.take()) this.end({ token: this.unstarted[at - this.started], result: 'ack' });
  }

  // later has a turn after a while. The runner's ready comes first, unless a handler blocks.
  later() {
    this.linger ??= setTimeout(() => {
      this.linger = undefined;
      this.collect();
      this.soon();
    }, LINGER);
  }

  // soon has a turn after all that happens now: what ends together is settled together.
  soon() {
    this.turn ??= setImmediate(() => {
      this.turn = undefined;
      const allowance = this.buffer?.allowance(performance.now()) ?? 0;
      const free = this.credit + allowance - (this.buffer?.size ?? 0);
      const least = this.buffer?.least(allowance) ?? 0;
      const pull = this.session && !this.stopped && this.unstarted.length === 0 && this.pulls.open(this.session, free, least);
      if (this.buffer) this.startWaiting(); // after that decision, or a busy worker would always have unstarted jobs and never pull
      const awaitsPull = !pull && least > 1 && this.ended.size > 0 && performance.now() < this.endedSince + LINGER;
      if ((this.unstarted.length > 0 || awaitsPull) && !this.over.signal.aborted) {
        this.later(); // acks in shared memory wake nobody
      } else {
        clearTimeout(this.linger);
        this.linger = undefined;
      }
      if (pull) this.take(pull, Math.max(allowance, this.buffer?.size ?? 0));
      // Apart: an extension must not wait for what NATS has to confirm.
      const extension = (job) => ({ token: job.token, result: 'extend', lease: this.lease, progress: job.progress });
      if (this.session && this.extended.size > 0 && !this.blocked) this.settle(first(this.extended, extension));
      if (this.session && this.ended.size > 0 && !awaitsPull) this.settle(first(this.ended, (job) => job.settlement));
      const { abandoned, probedAt } = this.watchdog;
      if (this.stopped && this.pulls.count === 0 && this.running === abandoned.size && probedAt === Infinity) {
        if (this.held.size === abandoned.size) this.finish();
        else this.patience ??= globalThis.setTimeout(this.finish, PATIENCE); // a test's fake timers may skip this wait
      }
    });
  }

  // watch enforces time limits, and has new progress sent.
  watch(now) {
    this.collect();
    const running = [...this.held.values()].filter((job) => !job.settlement);
    if (this.watchdog.pings(running, now)) this.port.postMessage(['ping']);
    if (running.length > 0 && this.watchdog.stalls(now) && !this.reporting) this.report('blocked');
    for (const job of running) {
      if (this.watchdog.cutsOff(job, now)) {
        job.cutOff = true;
        this.revoke(job.token, 'expired');
      }
      const overdue = this.watchdog.overdue(job, now);
      if (overdue) {
        job.void = true;
        this.revoke(job.token, overdue);
      }
      if (this.watchdog.abandons(job, now)) {
        const fate = job.limit <= now ? 'its time limit and is abandoned' : 'its revocation and is abandoned, because the worker is stopping';
        this.tell(new FairleadError('abandoned', `the handler of ${job} ignores ${fate}`));
        this.port.postMessage(['probe']);
      }
      if (job.progressed) this.extend(job);
      job.progressed = false;
    }
    this.blocked = this.watchdog.blocked(now);
    if (this.blocked && this.helper && running.length > 0 && running.every((job) => job.revoked)) {
      // No error can be thrown in a thread that never returns to its event loop.
      writeSync(2, `fairlead: killing the worker, because abandoned handlers still block it: ${this.watchdog.names()}\n`);
      process.kill(process.pid, 'SIGKILL');
      exitMainThread(); // process 1 of a container survives that signal
      this.stop(this.watchdog.error(now));
      this.finish();
    }
  }

  // report tells the agent that this worker stops or is blocked, so that its jobs do not pay for that.
  report(what) {
    if (!this.session) return;
    const request = { method: 'POST', path: `/v1/session/${this.session}/${what}`, signal: this.over.signal };
    const sent = call(this.socket, request).catch(() => {}); // an absent agent has no session
    this.reporting = Promise.all([this.reporting, sent]).then(() => { this.reporting = undefined; });
  }

  extend = (job) => {
    if (job.revoked || job.givenBack) return;
    this.extended.add(job);
    this.soon();
  };

  revoke(token, reason) {
    if (this.buffer) this.giveBack(this.buffer.withdraw((one) => one.job.token === token));
    const job = this.held.get(token);
    if (!job) this.pulls.revokeEarly(token, reason);
    else if (job.revoke(reason)) this.port.postMessage(['revoke', token, job.revoked]);
  }

  // keepSession holds a connection open. By it the agent knows that this process lives, and tells what it revokes.
  async keepSession() {
    const { signal } = this.over;
    while (!signal.aborted) {
      try {
        const headers = { 'Fairlead-Process': this.processName, 'Fairlead-Host': encodedHost(), 'Fairlead-Pid': `${process.pid}` };
        const events = await open(this.socket, { path: '/v1/session', headers, signal });
        for await (const event of lines(events)) this.hear(event);
      } catch (problem) {
        if (problem instanceof FairleadError) this.suffer(problem); // else it broke off, and the next attempt tells why
      }
      this.session = undefined;
      if (this.buffer) this.forgetWaiting();
      this.watchdog.awaySince = Math.min(this.watchdog.awaySince, performance.now());
      if (!signal.aborted) await sleep(PAUSE);
    }
  }

  hear({ session, event, token, reason }) {
    this.collect();
    if (event === 'revoked') this.revoke(token, reason);
    if (event === 'draining') this.watchdog.drained = true;
    if (!session) return;
    this.session = session;
    this.watchdog.drained = false;
    this.earlier = new Set([...this.held.values()].filter((job) => !job.settlement));
    this.watchdog.awaySince = Infinity;
    this.suffered = false;
    if (this.stopped) this.report('stop');
    for (const job of this.held.values()) this.extend(job); // they came from an agent that is gone
    this.soon();
  }

  // take asks for as many messages as there are free handlers that no other pull covers. What has ended travels along.
  // extra is how many slots it declares for jobs that wait for a handler.
  async take(pull, extra) {
    const list = first(this.ended, (job) => job.settlement);
    const { session } = this;
    const slots = this.concurrency - this.earlier.size;
    const declared = Math.min(slots + extra, MAX_SLOTS);
    // Only a new pull can withdraw the extra slots, or declare those of earlier jobs again.
    const wait = extra > 0 ? `${WINDOW}ms` : this.earlier.size > 0 ? '1s' : '30s';
    const request = {
      pool: pools.pull,
      method: 'POST',
      path: `${this.path}wait=${wait}&session=${session}&max=${pull.size}`,
      headers: { Accept: 'application/vnd.fairlead.frames', 'Fairlead-Slots': `${declared}`, 'Fairlead-Pull-Number': `${pull.number}` },
      body: list.length ? encode(list) : undefined,
      signal: this.stopping.signal,
      hangUp: true,
    };
    if (this.buffer) request.headers['Fairlead-Handlers'] = `${slots}`;
    try {
      const answer = await exchange(this.socket, request);
      this.noteLimit(answer, slots);
      this.pulls.invited = answer.header('fairlead-overlap') ? session : undefined;
      if (!this.pulls.isFirst(pull) && hasJobs(answer.body)) await this.pulls.turnOf(pull);
      if (session === this.session) this.buffer?.noteInvitation(answer.header('fairlead-prefetch'), session);
      const mayWait = extra > 0 || this.buffer?.wasInvitedIn(session);
      const failed = mayWait ? this.hold(answer.body, pull, session, extra > 0) : this.receive(answer.body, pull, session);
      this.suffered = false;
      this.answered(list, ([job]) => failed.get(job.token) ?? 'ok');
    } catch (problem) {
      this.pulls.invited = undefined;
      this.answered(list, () => 'unavailable');
      if (!this.stopped && !this.refused(list, problem)) { // the agent refuses a pull that was given up, whatever it carried
        this.suffer(problem);
        if (this.pulls.count === 1) await sleep(PAUSE); // pulls that fail together share one pause, and no answer waits for it
      }
    }
    this.pulls.close(pull);
    this.soon();
  }

  async settle(list) {
    let results = [];
    let isolated = false;
    try {
      const request = { pool: pools.pull, method: 'POST', path: '/v1/settle', body: encode(list), signal: this.over.signal };
      ({ results } = JSON.parse(await call(this.socket, request)));
    } catch (problem) {
      isolated = this.refused(list, problem);
      if (!isolated) this.suffer(problem);
    }
    if (this.answered(list, (_, i) => results[i]?.status ?? 'unavailable') && !isolated) await sleep(PAUSE);
    this.soon();
  }

  // answered notes what became of settlements, and reports whether some have to be sent again.
  answered(list, statusOf) {
    this.collect();
    let again = false;
    list.forEach((entry, i) => {
      const [job, { result }] = entry;
      if (job.givenBack && (result === 'extend' || !this.held.has(job.token))) return; // it must not be sent again
      const status = statusOf(entry, i);
      if (status === 'unavailable' || status === 'invalid') {
        again = true;
        job.alone ||= status === 'invalid'; // the agent then refuses it; see isolate
        (result === 'extend' ? this.extended : this.ended).add(job);
      } else if (result !== 'extend' || (job.settlement && status === 'already_settled')) {
        this.settled(job, status);
      } else if (status !== 'ok') {
        this.revoke(job.token, status);
      }
    });
    return again;
  }

  // receive hands the answer of a pull to the runner, and returns the statuses of the settlements that failed.
  receive(answer, pull, session) {
    const failed = new Map();
    let count = 0;
    for (const [delivery, data] of frames(answer)) {
      if (delivery.settle_failed) {
        for (const { token, status } of delivery.settle_failed) failed.set(token, status);
      } else {
        if (count++ === 0) this.begin(answer); // both threads read the answer at the same time
        const job = new Job(delivery, data, this.extend);
        this.held.set(job.token, job);
        this.unstarted.push(job.token);
        this.buffer?.noteStart(job);
        if (session !== this.session) this.earlier.add(job);
        if (pull.revoked.has(job.token)) this.revoke(job.token, pull.revoked.get(job.token));
      }
    }
    this.running += count;
    this.credit -= count;
    return failed;
  }

  begin(answer) {
    const copy = new Uint8Array(answer);
    this.port.postMessage(['begin', copy, unixNow()], [copy.buffer]);
  }

  // hold is receive for a session that has had an invitation to prefetch, whose jobs may have to wait for a handler.
  hold(answer, pull, session, prefetched) {
    const failed = new Map();
    const now = performance.now();
    let [start, giveBackAt] = [0, Infinity];
    for (const [delivery, data] of frames(answer)) {
      const frame = answer.subarray(start, data.byteOffset - answer.byteOffset + data.length);
      start += frame.length;
      if (delivery.settle_failed) {
        for (const { token, status } of delivery.settle_failed) failed.set(token, status);
      } else if (!prefetched || session === this.session) { // the end of its session has returned a prefetched job
        const job = new Job(delivery, data, this.extend);
        job.session = session;
        this.held.set(job.token, job);
        giveBackAt = Math.min(giveBackAt, this.buffer.hold(job, frame, prefetched, now));
        if (session !== this.session) this.earlier.add(job);
      }
    }
    if (pull.revoked.size > 0) this.giveBack(this.buffer.withdraw(({ job }) => pull.revoked.has(job.token)));
    this.startWaiting();
    this.giveBackBy(giveBackAt);
    return failed;
  }

  // startWaiting hands waiting jobs to the free handlers, once the runner has started the earlier ones. At a stop, the others go back.
  startWaiting() {
    if (this.buffer.size > 0 && (this.stopped || this.unstarted.length === 0)) {
      const batch = this.buffer.start(this.credit, Boolean(this.stopped));
      if (batch.length > 0) this.handOver(batch);
    }
    if (this.stopped) this.giveBack(this.buffer.withdraw(() => true));
  }

  handOver(batch) {
    const answer = new Uint8Array(batch.reduce((sum, { frame }) => sum + frame.length, 0));
    let at = 0;
    for (const { job, frame } of batch) {
      answer.set(frame, at);
      at += frame.length;
      this.unstarted.push(job.token);
    }
    this.running += batch.length;
    this.credit -= batch.length;
    this.port.postMessage(['begin', answer, unixNow(), batch.map(({ cell }) => cell)], [answer.buffer]);
  }

  // giveBackBy has the overdue jobs given back at that time, or earlier.
  giveBackBy(time) {
    if (time >= this.giveBackAt) return;
    clearTimeout(this.giveBackTimer);
    this.giveBackAt = time;
    this.giveBackTimer = setTimeout(() => {
      this.giveBackAt = Infinity;
      this.giveBack(this.buffer.withdrawOverdue(performance.now()));
      this.giveBackBy(this.buffer.nextDeadline());
    }, Math.max(Math.ceil(time - performance.now()), 1));
  }

  // giveBack returns jobs from the buffer to their places in the queue.
  giveBack(withdrawn) {
    for (const { job, cell } of withdrawn) {
      if (cell !== undefined) this.running--; // the runner reports its slot as free when it has dropped the job
      job.giveBack();
      this.earlier.delete(job);
      this.extended.delete(job);
      if (job.session === this.session) this.ended.add(job);
      else this.drop(job);
      this.soon();
    }
  }

  // forgetWaiting drops the jobs that no handler has started. The end of their session returns them, and the next agent may not know the
  // result unstarted.
  forgetWaiting() {
    this.buffer.noteInvitation(undefined, '');
    this.giveBack(this.buffer.withdraw(() => true));
    for (const job of this.held.values()) if (job.givenBack) this.drop(job);
    this.soon();
  }

  drop(job) {
    this.held.delete(job.token);
    this.ended.delete(job);
  }

  noteLimit(answer, slots) {
    const limit = answer.header('fairlead-concurrency');
    if (!(answer.header('fairlead-limited') || Number(limit) < slots)) return;
    const facts = `capsule ${this.capsule} lets all its workers run ${limit} jobs at once, but this worker has ${this.concurrency} handlers`;
    this.warn('limited', `${facts}: raise capsules[].concurrency in the agent's configuration`);
  }

  refused(list, problem) {
    if (list.length === 1 && list[0][1].result === 'unstarted' && isRefusal(problem)) { // an older agent has taken the socket
      this.drop(list[0][0]);
      return true;
    }
    if (!isolate(list, problem)) return false;
    if (list.length === 1) this.warn('refused', `a job's output is dropped, because the agent has refused it: ${problem.message}`);
    return true;
  }

  settled(job, status) {
    job.forget();
    this.extended.delete(job);
    if (!this.held.delete(job.token)) return;
    if (status === 'ok' || status === 'already_settled' || status === 'cancelled' || job.revoked || job.givenBack) return;
    this.tell(new FairleadError(status, `the agent did not accept this job's result: ${status}`), job);
  }

  // suffer takes note of a problem with the agent. One that passes is told once, any other ends the work.
  suffer(problem) {
    if (this.over.signal.aborted) return;
    const lasts = problem.code === 'forbidden' || (problem.status < 500 && problem.code !== 'unknown_session');
    if (lasts) this.stop(problem);
    else if (!this.suffered) this.tell(problem);
    this.suffered = true;
  }

  tell(problem, job) {
    this.port.postMessage(['trouble', plain(problem), job?.delivery, job && new Uint8Array(job.data)]);
  }

  // warn prints advice once. It is no error, so a program's onError does not get it.
  warn(code, text) {
    if (!this.warned.has(code)) this.port.postMessage(['warn', text]);
    this.warned.add(code);
  }
}

/** @type {(answer: Buffer) => boolean} */
function hasJobs(answer) {
  for (const [delivery] of frames(answer)) if (!delivery.settle_failed) return true;
  return false;
}

// exitMainThread interrupts the JavaScript that blocks the main thread, and has it exit. Node can be built without the inspector.
function exitMainThread() {
  if (!process.features.inspector) return;
  const session = new (builtin('node:inspector').Session)();
  session.connectToMainThread();
  session.post('Runtime.evaluate', { expression: 'process.reallyExit(137)' });
}

// plain keeps of an error what a port would drop.
const plain = ({ code, message, status, reason }) => ({ code, message, status, reason });

module.exports = { Worker };
