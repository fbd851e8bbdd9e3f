'use strict';

const CLOSED = 0;
const OPEN = 1;

/**
 * The prefetched jobs that are on their way to a handler, in memory that both halves of a worker share. Each has a cell.
 *
 * A handler can block its thread before the runner has started such a job, and the worker must still give that job back. So the runner
 * closes the offer before it starts the job, the worker closes it before it gives the job back, and only one of them succeeds.
 */
class Offers {
  #cells;

  /** @param {SharedArrayBuffer} memory */
  constructor(memory) { this.#cells = new Int32Array(memory); }

  /** @type {(slots: number) => SharedArrayBuffer} */
  static memoryFor(slots) { return new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT * slots); }

  /** @type {(cell: number) => void} */
  open(cell) { Atomics.store(this.#cells, cell, OPEN); }

  /**
   * Closes an offer, and reports whether it was still open.
   * @type {(cell: number) => boolean}
   */
  close(cell) { return Atomics.exchange(this.#cells, cell, CLOSED) === OPEN; }
}

exports.Offers = Offers;
