'use strict';
const { postWithDelivery } = require('./delivery.js');
const { stringifyExact } = require('./integers.js');
const { isUnread } = require('./json.js');
const { queuePath } = require('./socket.js');
const { metadata } = require('./values.js');

async function publish(queue, data, { socket, ...options } = {}) {
  const message = draft(data, options);
  const path = `${queuePath(queue)}/messages`;
  return JSON.parse(`${await postWithDelivery(socket, path, message.body, requestHeaders(message))}`);
}

// requestHeaders returns the HTTP headers of a draft.
function requestHeaders({ contentType, fields, headers }) {
  const sent = {};
  // Node writes a byte for each character, and the agent reads UTF-8.
  const set = (name, value) => { sent[name] = Buffer.from(value).toString('latin1'); };
  if (contentType) set('Content-Type', contentType);
  for (const [name, value] of Object.entries(fields)) {
    set(name === 'lockLimit' ? 'Fairlead-Lock-Limit' : `Fairlead-${name}`, name === 'key' || name === 'lock' ? encodeURIComponent(value) : value);
  }
  for (const [name, value] of Object.entries(headers)) set(/^trace(parent|state)$/i.test(name) ? name : `Fairlead-Header-${name}`, value);
  return sent;
}

// draft checks a message and writes its parts as text.
function draft(data, given) {
  const { headers, ...options } = given;
  const [body, impliedType] = payload(data);
  const { contentType = impliedType, ...fields } = metadata(options);
  const own = Object.entries(headers?.[Symbol.iterator] ? Object.fromEntries(headers) : headers ?? {}).filter(([, value]) => value != null);
  return { body, contentType, fields, headers: Object.fromEntries(own.map(([name, value]) => [name, String(value)])) };
}

// payload returns the bytes of data, and their content type if they are JSON that was made here. Node would write headers in the encoding of a text.
function payload(data) {
  if (data instanceof Uint8Array) return [data];
  if (typeof data === 'string') return [Buffer.from(data)];
  const json = isUnread(data) || ArrayBuffer.isView(data) || data instanceof ArrayBuffer ? undefined : stringifyExact(data);
  if (json === undefined) throw new TypeError('data has to be text, a Buffer, a Uint8Array or a value for JSON: await a promise or read a stream before you publish');
  return [Buffer.from(json), 'application/json'];
}

module.exports = { draft, payload, publish, requestHeaders };
