'use strict';
// The publishes of a running handler name its delivery, so that they may exceed the tenant's share of storage.
const { call, running } = require('./outages.js');
const { pathOf, pools } = require('./socket.js');

/**
 * Posts a job, a batch or an event.
 * @type {(socket: string | undefined, path: string, body: Uint8Array | string, headers?: object) => Promise<Buffer>}
 */
function postWithDelivery(socket, path, body, headers) {
  const agent = pathOf(socket);
  const request = { pool: pools.publish, method: 'POST', path, headers, body };
  const token = running.getStore()?.token;
  if (!token) return call(agent, request);
  // The agent stores the lines of a batch while it reads them.
  const afterLoss = path.endsWith('/batch') ? 'unsent' : isDeduplicated(headers) ? 'always' : 'unread';
  return call(agent, { ...request, headers: { ...headers, 'Fairlead-Delivery': token } }, afterLoss);
}

/**
 * Reports whether a repetition is a duplicate, even if the first job has run meanwhile.
 * @type {(headers?: Record<string, any>) => boolean}
 */
const isDeduplicated = (headers = {}) => Boolean(headers['Fairlead-id']) && (headers['Fairlead-dedup'] || 'window') === 'window' && !headers['Fairlead-replace'];

module.exports = { postWithDelivery };
