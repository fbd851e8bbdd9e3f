'use strict';

/**
 * The plain acks of the jobs that one pull has brought, as their positions in its answer, in memory that both halves of a worker share.
 *
 * A posted ack wakes the other thread, which costs more than a short handler. Holding acks back instead would let a handler that blocks
 * delay those before it. The runner adds from the answer's arrival until it reports that all of its jobs have started; the worker
 * restarts only between that report and the next answer.
 */
class Acks {
  #cells; // the count, then the positions
  #taken = 0;

  /** @param {SharedArrayBuffer} memory */
  constructor(memory) { this.#cells = new Int32Array(memory); }

  /** @type {(jobs: number) => SharedArrayBuffer} */
  static memoryFor(jobs) { return new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT * (1 + jobs)); }

  /**
   * Reports whether there was room.
   * @type {(position: number) => boolean}
   */
  add(position) {
    const count = Atomics.load(this.#cells, 0) + 1;
    if (count === this.#cells.length) return false;
    this.#cells[count] = position;
    Atomics.store(this.#cells, 0, count);
    return true;
  }

  /**
   * Returns the oldest position that it has not returned before, if there is one.
   * @returns {number | undefined}
   */
  take() { return this.#taken < Atomics.load(this.#cells, 0) ? this.#cells[++this.#taken] : undefined; }

  restart() {
    this.#taken = 0;
    Atomics.store(this.#cells, 0, 0);
  }
}

module.exports = { Acks };
