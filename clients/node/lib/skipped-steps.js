'use strict';
// The warning that a handler has taken another path than in an earlier run.
const { performance } = require('./clock.js');
const { log } = require('./log.js');

const PERIOD = 60_000; // ms
const MAX_WARNINGS = 10; // in a period, each for another queue, kind or step

/** Logs the warnings of one worker. */
class SkippedSteps {
  #until = -Infinity;
  /** @type {Set<string>} */
  #warned = new Set();

  /** @type {(message: import('../index.js').Message, label: string) => void} */
  warn({ queue, seq, kind = '', key, id }, label) {
    if (performance.now() > this.#until) [this.#until, this.#warned] = [performance.now() + PERIOD, new Set()];
    const subject = JSON.stringify([queue, kind, label]);
    if (this.#warned.has(subject) || this.#warned.size >= MAX_WARNINGS) return;
    this.#warned.add(subject);
    const names = Object.entries({ kind, key, id }).map(([name, value]) => `${name} ${JSON.stringify(value)}`).join(', ');
    log('fairlead:', `job ${seq} of ${queue} (${names}) succeeded without calling the ${label}, which an earlier run stored. `
      + "If that step is the fallback for another step's error, both have run: catch the error inside its step");
  }
}

module.exports = { SkippedSteps };
