'use strict';
// The delivery whose handler is running. Its publishes name it, so that they may exceed the tenant's share of storage.
const { builtin } = require('./builtin.js');
const { AsyncLocalStorage } = builtin('node:async_hooks');
const { FairleadError } = require('./errors.js');
const { call, pathOf, pools } = require('./socket.js');

/** @type {import('node:async_hooks').AsyncLocalStorage<string>} */
const runningToken = new AsyncLocalStorage();

/**
 * Posts a job, a batch or an event. An agent before 0.8.0 can refuse the delivery's header, and gets the request again without it.
 * @type {(socket: string | undefined, path: string, body: Uint8Array | string, headers?: object) => Promise<Buffer>}
 */
function postWithDelivery(socket, path, body, headers) {
  const agent = pathOf(socket);
  const request = { pool: pools.publish, method: 'POST', path, headers, body };
  const token = runningToken.getStore();
  if (!token) return call(agent, request);
  return call(agent, { ...request, headers: { ...headers, 'Fairlead-Delivery': token } }).catch((error) => {
    if (error instanceof FairleadError && error.code === 'invalid_header' && /fairlead-delivery/i.test(error.message)) return call(agent, request);
    throw error;
  });
}

module.exports = { postWithDelivery, runningToken };
