'use strict';

/**
 * The plain acks of jobs that have just started, in a ring of memory that both halves of a worker share. Both halves count the jobs in the
 * order in which the worker hands them over, and an ack is that position.
 *
 * A posted ack wakes the other thread, which costs more than a short handler. Holding acks back instead would let a handler that blocks
 * delay those before it. The runner adds a job's ack only until it reports that the job has started, because the worker looks here
 * unasked only until then. The ring cannot overflow: the worker empties it before it reads that a slot is free.
 */
class Acks {
  #end; // the index at which the runner adds next
  #positions;
  #next = 0; // the index at which the worker takes next

  /** @param {SharedArrayBuffer} memory */
  constructor(memory) {
    this.#end = new Int32Array(memory, 0, 1);
    this.#positions = new Float64Array(memory, Float64Array.BYTES_PER_ELEMENT);
  }

  /**
   * One cell holds the end, and one stays unused, so that a full ring differs from an empty one.
   * @type {(slots: number) => SharedArrayBuffer}
   */
  static memoryFor(slots) { return new SharedArrayBuffer(Float64Array.BYTES_PER_ELEMENT * (2 + slots)); }

  /** @type {(position: number) => void} */
  add(position) {
    const end = Atomics.load(this.#end, 0);
    this.#positions[end] = position;
    Atomics.store(this.#end, 0, (end + 1) % this.#positions.length);
  }

  /**
   * Returns the oldest position that it has not returned before, if there is one.
   * @returns {number | undefined}
   */
  take() {
    if (this.#next === Atomics.load(this.#end, 0)) return undefined;
    const position = this.#positions[this.#next];
    this.#next = (this.#next + 1) % this.#positions.length;
    return position;
  }
}

exports.Acks = Acks;
