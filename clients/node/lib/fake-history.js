'use strict';
// The job history of the fake agent in testing.js.
const { unixNow } = require('./clock.js');
const { FairleadError } = require('./errors.js');
const { FakeSteps } = require('./fake-steps.js');
const { ENDED } = require('./lookup.js');
const { milliseconds, trimId } = require('./values.js');

const STATES = ['delayed', 'waiting', 'running', 'retrying', ...ENDED];

/** @typedef {import('../index.js').Message} Message */
/** @typedef {{ message: Message, state: string, attempts: object[], steps: FakeSteps, dedup?: string, delayed?: boolean, timeout?: number, progress?: unknown, output?: unknown, dropped?: boolean, pause?: string, wakesAt?: Date, reason?: string }} Entry */
/** @typedef {{ seq?: number | string, id?: string, key?: string, kind?: string, state?: string }} Query */

/**
 * Returns a job's state in lookups. A paused job is retrying there, although the fake lets it start at once.
 * @type {(entry: { state: string, pause?: string }) => string}
 */
const shownState = ({ state, pause }) => (pause && state === 'waiting' ? 'retrying' : state);

class History {
  /** @type {Map<number, Entry>} */
  #entries = new Map();

  /** @type {(message: Message) => Entry} */
  of(message) {
    const entry = this.#entries.get(message.seq) ?? { message, state: 'waiting', attempts: [], steps: new FakeSteps() };
    this.#entries.set(message.seq, entry);
    return entry;
  }

  /** @param {Message} message */
  started(message) {
    const entry = this.of(message);
    entry.state = 'running';
    entry.steps.woken = false;
    entry.attempts.push({ attempt: message.attempt, started_at: new Date(), agent: 'fake' });
  }

  /** @type {(message: Message, settlement: { result: string, reason?: string, output?: unknown, output_dropped?: boolean, pause?: string, delay?: string }, state: string) => void} */
  settled(message, { result, reason, output, output_dropped: dropped, pause, delay }, state) {
    const wakesAt = pause === 'sleep' || pause === 'signal' ? new Date(unixNow() + milliseconds(delay)) : undefined;
    const { attempts, steps } = Object.assign(this.of(message), { state, output, dropped, pause, wakesAt, ...(!pause && { progress: undefined }) });
    if (state === 'dead') this.of(message).reason = result === 'reject' ? 'rejected' : 'max_attempts';
    const last = attempts.pop();
    if (result !== 'snooze') attempts.push({ ...last, ended_at: new Date(), error: reason });
    else steps.skipSleep(reason);
  }

  /**
   * Returns the jobs that match: newest first if the query has an id.
   * @type {(queue: string, query: Query) => Entry[]}
   */
  find(queue, { seq, id, key, kind, state }) {
    if (state && !STATES.includes(state)) throw new FairleadError('bad_request', `state=${state} is not a job state: use one of ${STATES.join(', ')}`, { status: 400 });
    /** @type {(wanted: unknown, value: unknown) => boolean} */
    const allows = (wanted, value) => wanted === undefined || `${wanted}` === `${value}`;
    const found = [...this.#entries.values()].filter(({ message, state: now, pause }) => (
      message.queue === queue && allows(seq, message.seq) && allows(id && trimId(id), message.id) && allows(key, message.key)
      && allows(state, shownState({ state: now, pause })) && allows(kind, message.kind)
    ));
    return id ? found.reverse() : found;
  }

  /**
   * Reports whether a job that is not running may start. One that waits for a signal may not.
   * @type {(message: Message) => boolean}
   */
  isReady(message) {
    const { pause, steps } = this.of(message);
    return pause !== 'signal' || steps.woken;
  }

  /**
   * Returns the unfinished job that a signal names. Throws unless there is exactly one.
   * @type {(queue: string, query: Query) => Entry}
   */
  recipient(queue, query) {
    const found = this.find(queue, query.seq ? query : { key: '', ...query }).filter(({ state }) => !ENDED.has(state));
    if (found.length === 0) throw new FairleadError('unknown_job', `this tenant has no such unfinished job in queue ${queue}: check the key and the id`, { status: 404 });
    if (found.length > 1) throw new FairleadError('ambiguous_id', 'several unfinished jobs have this id: name the job by its seq', { status: 409 });
    return found[0];
  }

  /**
   * Returns the job, if any, of which a message would be a duplicate. Without `dedup`, a delayed job and one without a delay never are.
   * @type {(message: Message, dedup: string | undefined, delayed: boolean) => Entry | undefined}
   */
  holder({ queue, id, key }, dedup, delayed) {
    const earlier = id && dedup !== 'none' ? this.find(queue, { id, key }) : [];
    if (dedup === 'unfinished') return earlier.find(({ state }) => !ENDED.has(state));
    const newest = earlier.find((entry) => entry.dedup !== 'none' && (dedup || entry.delayed === delayed));
    return newest && !['cancelled', 'purged'].includes(newest.state) ? newest : undefined;
  }

  /**
   * Returns a job as an agent writes it.
   * @param {Entry} entry
   * @param {boolean} [payload]
   * @param {boolean} [withSteps]
   */
  view({ message: stored, state, attempts, steps, progress, output, dropped, pause, wakesAt, reason }, payload = false, withSteps = false) {
    const kept = state === 'dead' || !ENDED.has(state);
    const { queue, seq, id, kind, key, priority, enqueuedAt, data, contentType, headers, lock, lockLimit } = stored;
    const job = {
      queue, seq, id, kind, key, priority, enqueued_at: enqueuedAt, state, attempt: attempts.length, attempts, progress, output, output_dropped: dropped,
      lock, lock_limit: lockLimit, ...(reason && { reason }), ...(kept && withSteps && steps.view(payload)),
      ...(payload && kept && { data_base64: data.toString('base64'), content_type: contentType || undefined, headers }),
    };
    if (state !== 'waiting') return job;
    if (pause) return { ...job, state: shownState({ state, pause }), paused: pause, paused_until: wakesAt };
    return { ...job, ahead: this.find(queue, { key, state }).filter(({ message }) => message.priority === priority && message.seq < seq).length };
  }
}

module.exports = { History };
