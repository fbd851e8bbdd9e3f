'use strict';
// The schedules of a FakeAgent, which records them and publishes nothing.
const { FairleadError } = require('./errors.js');
const { readLock } = require('./fake-locks.js');
const { readSchedule } = require('./schedules.js');

const MAX_PAYLOAD = 16 << 10; // bytes
const OWN = ['cron', 'timezone', 'every', 'dedup']; // headers about the schedule, and not about its jobs
const REFUSED = ['id', 'delay', 'at', 'replace'];

class FakeSchedules {
  /** @type {Map<string, { shown: Record<string, any>, data: Buffer }>} by queue, tenant and name */
  #stored = new Map();

  /** @returns {(import('../index.js').Schedule & { data: Buffer })[]} */
  all() {
    return this.#sorted().map(({ shown, data }) => ({ ...readSchedule(shown), data }));
  }

  /**
   * Carries out a request, and returns the body of its answer, if that has one.
   * @param {{ method?: string, queue: string, name?: string, key: string | null, headers: Record<string, string>, body: Buffer }} request
   * @returns {object | undefined}
   */
  serve({ method, queue, name = '', key, headers, body }) {
    if (method === 'PUT') return this.#put(queue, name, body, headers);
    if (method === 'GET') return { schedules: this.#sorted().map(({ shown }) => shown).filter((one) => one.queue === queue && (key ?? one.key) === one.key) };
    if (this.#stored.delete([queue, key, name].join('\0'))) return undefined;
    throw new FairleadError('unknown_schedule', `queue ${queue} has no schedule ${name}`, { status: 404 });
  }

  /** @type {(queue: string, name: string, data: Buffer, headers: Record<string, string>) => object} */
  #put(queue, name, data, headers) {
    const { 'fairlead-key': key = '', ...options } = Object.fromEntries(Object.entries(headers).filter(([header]) => /^(fairlead-|content-type$)/.test(header)));
    /** @type {Record<string, any>} */
    const shown = { queue, name, key: decodeURIComponent(key), kind: options['fairlead-kind'], options };
    for (const option of OWN) {
      shown[option] = options[`fairlead-${option}`];
      delete options[`fairlead-${option}`];
    }
    if (!shown.cron === !shown.every) throw new FairleadError('bad_request', 'give either cron or every', { status: 400 });
    if (REFUSED.some((option) => options[`fairlead-${option}`])) throw new FairleadError('bad_request', `a schedule cannot have ${REFUSED.join(', ')}`, { status: 400 });
    if (data.length > MAX_PAYLOAD) throw new FairleadError('payload_too_large', `the payload of a schedule is limited to ${MAX_PAYLOAD} bytes`, { status: 413 });
    readLock(headers);
    this.#stored.set([queue, shown.key, name].join('\0'), { shown, data });
    return shown;
  }

  #sorted() {
    return [...this.#stored].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, stored]) => stored);
  }
}

module.exports = { FakeSchedules };
