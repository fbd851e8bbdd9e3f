'use strict';
// Many waits for jobs on few connections. The first few callers have a connection each, and the others share one for each queue.
const { FairleadError } = require('./errors.js');
const { lines, open, pathOf, queuePath } = require('./socket.js');

const MAX_OWN = 16;

let own = 0;
let lastRef = 0;
/** @type {Map<string, Stream>} by socket and queue */
const streams = new Map();

/**
 * Resolves with a job as the agent writes it. `alone` asks for the same on a connection of its own.
 * @type {(queue: string, query: Record<string, string>, options: { socket?: string, signal?: AbortSignal }, alone: () => Promise<any>) => Promise<any>}
 */
async function ask(queue, query, { socket, signal }, alone) {
  signal?.throwIfAborted();
  if (own < MAX_OWN) {
    own++;
    return alone().finally(() => { own--; });
  }
  const place = JSON.stringify([pathOf(socket), queue]);
  const stream = streams.get(place) ?? new Stream(place, pathOf(socket), queue);
  return (await stream.ask({ ...query, seq: query.seq && Number(query.seq) }, signal)) ?? alone();
}

/** One call of jobs/wait. It ends when its last caller leaves. */
class Stream {
  /** @type {Map<number, { resolve: (job: any) => void, reject: (problem: unknown) => void }>} */
  #callers = new Map();
  /** @type {import('node:http').ClientRequest | undefined} */
  #request;
  #place;

  /**
   * @param {string} place
   * @param {string} socket
   * @param {string} queue
   */
  constructor(place, socket, queue) {
    this.#place = place;
    streams.set(place, this);
    this.#read(socket, queue);
  }

  /**
   * Resolves with nothing at the fake agent, which has no such call.
   * @type {(query: object, signal?: AbortSignal) => Promise<any>}
   */
  async ask(query, signal) {
    const ref = ++lastRef;
    const abort = () => {
      this.#send({ ref, cancel: true });
      this.#callers.get(ref)?.reject(signal?.reason);
    };
    signal?.addEventListener('abort', abort);
    try {
      return await new Promise((resolve, reject) => {
        this.#callers.set(ref, { resolve, reject });
        this.#send({ ref, ...query });
      });
    } finally {
      signal?.removeEventListener('abort', abort);
      this.#callers.delete(ref);
      if (this.#callers.size === 0) this.#end();
    }
  }

  /** @param {object} line */
  #send(line) { this.#request?.write(`${JSON.stringify(line)}\n`); }

  #end() {
    if (streams.get(this.#place) === this) streams.delete(this.#place);
    this.#request?.destroy();
    this.#request = undefined;
  }

  /** @type {(socket: string, queue: string) => Promise<void>} */
  async #read(socket, queue) {
    let problem = new FairleadError('outcome_unknown', "the agent's answer ended early");
    try {
      const sent = (/** @type {import('node:http').ClientRequest} */ request) => { this.#request = request; };
      const answer = await open(socket, { method: 'POST', path: `${queuePath(queue)}/jobs/wait`, body: undefined, endless: true, sent });
      for await (const { ref, job, error, status } of lines(answer)) {
        if (error) this.#callers.get(ref)?.reject(new FairleadError(error.code, error.message, { status, reason: error.reason }));
        else this.#callers.get(ref)?.resolve(job);
      }
    } catch (raised) {
      if (raised instanceof FairleadError) problem = raised;
    }
    this.#end();
    for (const { resolve, reject } of this.#callers.values()) {
      if (problem.status === 404) resolve(undefined);
      else reject(problem);
    }
  }
}

module.exports = { ask };
