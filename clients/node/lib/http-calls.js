'use strict';
// The calls that use node:http. Mocks and tracers can replace http.request, and change the options of each request. nock 14 and msw 2 lose
// the socket's path that way, and Node then connects to localhost:80. So the path is not left to the options.
const { builtin } = require('./builtin.js');
const http = builtin('node:http');
const net = builtin('node:net');
const { FairleadError } = require('./errors.js');

/** The connections to all agents. */
class HttpCalls {
  /** @type {Map<string, import('node:http').Agent>} each can connect only to its own socket */
  #pools = new Map();

  /** @param {import('node:http').AgentOptions & { timeout: number }} options */
  constructor(options) { this.options = options; }

  /** The connections that are in use, as an http.Agent lists them. @returns {import('node:http').Agent['sockets']} */
  get sockets() { return Object.assign({}, ...Array.from(this.#pools.values(), (pool) => pool.sockets)); }

  /**
   * Begins a request. One with an endless body is hidden from mocks, because they may wait for the end of a body.
   * @type {(socketPath: string, options: import('node:http').RequestOptions, endless: boolean) => import('node:http').ClientRequest}
   */
  request(socketPath, options, endless) {
    const { timeout } = this.options;
    const agent = this.#pools.get(socketPath)
      ?? Object.assign(new http.Agent(this.options), { createConnection: () => net.connect({ path: socketPath, timeout }) });
    this.#pools.set(socketPath, agent);
    const all = { socketPath, agent, timeout, lookup: refuseTCP, ...options };
    // Mocks also put a proxy around the class, but its prototype still leads to the original.
    return endless ? Reflect.construct(http.ClientRequest.prototype.constructor, [all]) : http.request(all);
  }
}

/**
 * Fails a request that has also lost its pool. Only a TCP connection looks up a host's address.
 * @type {import('node:net').LookupFunction}
 */
function refuseTCP(host, _, answer) {
  const message = `a library has replaced http.request, and would send this call to ${host} over TCP: make it leave requests with a socketPath alone`;
  process.nextTick(answer, new FairleadError('no_agent', message));
}

module.exports = { HttpCalls };
