'use strict';
// The frequent calls, such as publishes and pulls. They use bare sockets, because node:http would double their cost.
const { Answer } = require('./answer.js');
const { builtin } = require('./builtin.js');
const { validateHeaderName, validateHeaderValue } = builtin('node:http');
const net = builtin('node:net');

const LAST_WORDS = 1000; // ms of silence that end a connection after a hang-up
const CONTINUE = Buffer.from('HTTP/1.1 100 Continue\r\n\r\n');

/**
 * @typedef {{ method?: string, path: string, headers?: Record<string, string>, body?: Uint8Array | string, signal?: AbortSignal, hangUp?: boolean }} Request
 *   The path is escaped already, and a header has one character for each byte. With hangUp, the signal only tells the agent that nobody
 *   waits any more, and what it has written already still arrives.
 * @typedef {{ bytes: Buffer, offered?: Buffer, signal?: AbortSignal, hangUp?: boolean, resolve: (answer: Answer) => void, reject: (problem: unknown) => void }} Call
 *   `offered` is the body of a request with the header Expect, until the agent has asked for it.
 * @typedef {{ timeout: number, maxSockets: number }} Options milliseconds of silence that end a connection, and connections to one agent
 */

/** The connections to all agents. A call owns its connection until it has the whole answer; idle ones do not keep the process alive. */
class BareCalls {
  /** @type {Map<string, Pool>} */
  #pools = new Map();

  /** @param {Options} options */
  constructor(options) { this.options = options; }

  /**
   * Sends a request when a connection is free. Throws at once for a bad header or an aborted signal.
   * The promise rejects if the whole answer does not come.
   * @type {(socketPath: string, request: Request) => Promise<Answer>}
   */
  send(socketPath, request) {
    const { signal, hangUp } = request;
    const bytes = encode(request);
    signal?.throwIfAborted();
    const pool = this.#pools.get(socketPath) ?? new Pool(socketPath, this.options, () => this.#pools.delete(socketPath));
    this.#pools.set(socketPath, pool);
    return new Promise((resolve, reject) => {
      /** @type {Call} */
      const call = { bytes, offered: undefined, signal, hangUp, resolve, reject };
      if (request.headers?.Expect) {
        const head = bytes.indexOf('\r\n\r\n') + 4;
        [call.bytes, call.offered] = [bytes.subarray(0, head), bytes.subarray(head)];
      }
      if (signal) {
        const abort = () => pool.abort(call);
        signal.addEventListener('abort', abort);
        call.resolve = (answer) => { signal.removeEventListener('abort', abort); resolve(answer); };
        call.reject = (problem) => { signal.removeEventListener('abort', abort); reject(problem); };
      }
      pool.add(call);
    });
  }
}

/** @type {(request: Request) => Buffer} */
function encode({ method = 'GET', path, headers = {}, body = '' }) {
  const bytes = typeof body === 'string' ? Buffer.from(body) : body;
  /** @type {Map<string, string>} of names that differ only in case, the last one counts */
  const lines = new Map();
  for (const [name, value] of Object.entries(headers)) {
    validateHeaderName(name);
    validateHeaderValue(name, value);
    lines.set(name.toLowerCase(), `${name}: ${value}\r\n`);
  }
  const head = `${method} ${path} HTTP/1.1\r\nHost: agent\r\nContent-Length: ${bytes.length}\r\n${[...lines.values()].join('')}\r\n`;
  return Buffer.concat([Buffer.from(head, 'latin1'), bytes]);
}

/** @typedef {{ socket: import('node:net').Socket, reused: boolean, call?: Call, answer?: Answer }} Connection it has an answer from the first byte on */

/** The connections to one agent, and the calls that wait for one in their order. */
class Pool {
  #socketPath;
  #options;
  #onEmpty;
  /** @type {Set<Connection>} */
  #open = new Set();
  /** @type {Connection[]} */
  #idle = [];
  /** @type {Call[]} */
  #waiting = [];

  /**
   * @param {string} socketPath
   * @param {Options} options
   * @param {() => void} onEmpty is called when the last connection has ended
   */
  constructor(socketPath, options, onEmpty) {
    this.#socketPath = socketPath;
    this.#options = options;
    this.#onEmpty = onEmpty;
  }

  /** @type {(call: Call) => void} */
  add(call) {
    this.#waiting.push(call);
    this.#dispatch();
  }

  /** @type {(call: Call) => void} */
  abort(call) {
    const connection = [...this.#open].find((open) => open.call === call);
    if (connection && call.hangUp) {
      connection.socket.setTimeout(LAST_WORDS).end();
      return;
    }
    call.reject(new Error('the call was aborted', { cause: call.signal?.reason }));
    if (connection) this.#close(connection);
  }

  #dispatch() {
    while (this.#waiting.length && (this.#idle.length || this.#open.size < this.#options.maxSockets)) {
      const call = /** @type {Call} */ (this.#waiting.shift());
      if (call.signal?.aborted) continue;
      try {
        const connection = this.#idle.pop() ?? this.#connect();
        connection.call = call;
        connection.socket.ref().write(call.bytes);
      } catch (problem) { // Node refuses the socket's path
        call.reject(problem);
      }
    }
    if (!this.#open.size) this.#onEmpty();
  }

  /** @returns {Connection} */
  #connect() {
    const { timeout } = this.#options;
    const socket = net.connect({ path: this.#socketPath, timeout });
    const connection = { socket, reused: false };
    socket.on('data', (piece) => this.#receive(connection, /** @type {Buffer} */ (piece)));
    socket.on('error', (problem) => this.#fail(connection, problem));
    socket.on('end', () => this.#fail(connection, Object.assign(new Error('the connection ended'), { code: 'ECONNRESET' })));
    socket.on('timeout', () => this.#fail(connection, new Error(`it was silent for ${timeout} ms`)));
    this.#open.add(connection);
    return connection;
  }

  /** @type {(connection: Connection, piece: Buffer) => void} */
  #receive(connection, piece) {
    const { call, socket } = connection;
    if (!call) return this.#close(connection);
    if (call.offered && piece.subarray(0, CONTINUE.length).equals(CONTINUE)) {
      socket.write(call.offered);
      call.offered = undefined;
      return this.#receive(connection, piece.subarray(CONTINUE.length));
    }
    const answer = connection.answer ??= new Answer();
    try {
      if (!answer.add(piece)) return undefined;
    } catch (problem) {
      return this.#fail(connection, /** @type {Error} */ (problem));
    }
    call.resolve(answer);
    // An agent can refuse a request before it has read all of it.
    if (!answer.reusable || call.offered || socket.writableLength || socket.writableEnded) return this.#close(connection);
    connection.call = connection.answer = undefined;
    connection.reused = true;
    socket.unref();
    this.#idle.push(connection);
    return this.#dispatch();
  }

  /** @type {(connection: Connection, problem: NodeJS.ErrnoException) => void} */
  #fail(connection, problem) {
    const { call, reused, answer } = connection;
    // The agent was replaced while this thread was busy, and has got nothing of this.
    if (call && reused && !answer && problem.code === 'EPIPE' && !call.signal?.aborted) this.#waiting.unshift(call);
    else call?.reject(call.offered ? Object.assign(problem, { unsent: true }) : problem);
    this.#close(connection);
  }

  /** @type {(connection: Connection) => void} */
  #close(connection) {
    if (!this.#open.delete(connection)) return;
    connection.call = undefined;
    connection.socket.destroy();
    this.#idle = this.#idle.filter((idle) => idle !== connection);
    this.#dispatch();
  }
}

module.exports = { BareCalls, LAST_WORDS };
