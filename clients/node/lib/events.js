'use strict';
// Events: one publish that reaches every queue that subscribes to its topic.
const { postWithDelivery } = require('./delivery.js');
const { draft, requestHeaders } = require('./publish.js');

/** @type {typeof import('../index.js').emit} */
async function emit(topic, data, { socket, ...options } = {}) {
  if (typeof topic !== 'string' || topic === '') throw new TypeError('an event needs a topic, such as orders.created');
  const message = draft(data, options);
  const path = `/v1/events/${encodeURIComponent(topic)}`;
  return JSON.parse(`${await postWithDelivery(socket, path, message.body, requestHeaders(message))}`);
}

module.exports = { emit };
