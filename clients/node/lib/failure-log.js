'use strict';
// The one line that each failed attempt leaves on stderr, unless it goes to the program's onError.
const { clearTimeout, setTimeout } = require('./clock.js');
const { log } = require('./log.js');
const { unwrap, verdict } = require('./verdict.js');

const SUMMARY_PERIOD = 60_000; // ms between the lines about one kind's repeated failures

/** @typedef {import('../index.js').Message} Message */
/** @typedef {{ subject: string, headline: string, count: number, timer: NodeJS.Timeout }} Repeats the failures of one kind since its last line */

class FailureLog {
  /** @type {Map<string, Repeats>} by queue, kind and cause */
  #repeats = new Map();
  #period;

  /** @param {number} period */
  constructor(period = SUMMARY_PERIOD) { this.#period = period; }

  /**
   * Prints a job's failure, or without a message a problem with the agent.
   * @type {(problem: any, message?: Message) => void}
   */
  print(problem, message) {
    if (!message) return log('fairlead:', problem.message);
    const { result, delay, reason = '', cause } = verdict(problem);
    if (isRepetitive(message, cause) && !this.#admits(message, `${cause}`, reason.split('\n', 1)[0])) return undefined;
    const names = Object.entries({ key: message.key, kind: message.kind, id: message.id }).filter(([name, value]) => value || name === 'key');
    const title = `fairlead: ${message.queue} ${message.seq}, attempt ${message.attempt} (${names.map(([name, value]) => `${name} ${JSON.stringify(value)}`).join(', ')}):`;
    // A verdict may be inside another error, whose first line does not name the cause.
    return log(title, result === 'reject' || delay ? `${unwrap(problem).name}: ${reason}` : problem);
  }

  /**
   * Prints all counts now, because the worker has ended.
   * @returns {void}
   */
  flush() {
    for (const repeats of this.#repeats.values()) {
      clearTimeout(repeats.timer);
      printCount(repeats);
    }
    this.#repeats.clear();
  }

  /**
   * Reports whether a failure gets a line of its own. If not, it is counted.
   * @type {(message: Message, cause: string, headline: string) => boolean}
   */
  #admits({ queue, kind = '' }, cause, headline) {
    const key = JSON.stringify([queue, kind, cause]);
    const known = this.#repeats.get(key);
    if (known) {
      known.count++;
      known.headline = headline;
      return false;
    }
    const timer = setTimeout(() => {
      printCount(repeats);
      if (repeats.count === 0) this.#repeats.delete(key);
      else timer.refresh();
      repeats.count = 0;
    }, this.#period).unref();
    /** @type {Repeats} */
    const repeats = { subject: `jobs of ${queue} with the kind ${JSON.stringify(kind)}`, headline, count: 0, timer };
    this.#repeats.set(key, repeats);
    return true;
  }
}

/**
 * Reports whether a queue's grace may bring this failure back every few seconds. A worker is not told of the grace. But a job keeps its
 * attempt during the grace, and each time that it is put off counts as a snooze. A job with a single attempt keeps the line of its
 * first run, because it may have no other.
 * @type {(message: Message, cause?: string) => boolean}
 */
function isRepetitive({ kind, attempt, maxAttempts, snoozes }, cause) {
  if (attempt !== 1) return false;
  return cause === 'unknown_kind' ? Boolean(kind) && (snoozes > 0 || maxAttempts !== 1) : cause === 'invalid_payload' && snoozes > 0;
}

/** @type {(repeats: Repeats) => void} */
function printCount({ subject, headline, count }) {
  if (count > 0) log('fairlead:', `${subject} failed again, ${count} in all since the last line: ${headline}`);
}

module.exports = { FailureLog };
