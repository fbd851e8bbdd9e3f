'use strict';
// Sending a signal to a job.
const { FairleadError } = require('./errors.js');
const { encode, readable } = require('./json.js');
const { job, reference } = require('./lookup.js');
const { call } = require('./outages.js');
const { pathOf, pools, queuePath } = require('./socket.js');
const { MAX_STEP_VALUE } = require('./steps.js');

/** @type {typeof import('../index.js').signal} */
async function signal(queue, name, value = true, to = {}) {
  if (typeof name !== 'string' || name === '') throw new TypeError('a signal needs a name: write signal(queue, name, value, { id, key })');
  const what = `the value of signal ${JSON.stringify(name)}`;
  const body = encode(what, value, Infinity, readable);
  // The agent may close the connection before a larger request is complete.
  if (Buffer.byteLength(body) > MAX_STEP_VALUE) throw new FairleadError('payload_too_large', `${what} has more than ${MAX_STEP_VALUE} bytes as JSON`, { status: 413 });
  const { socket } = Object(to);
  const named = reference(queue, to);
  if (named.seq && 'id' in named) { // beside a seq, the agent checks only a key
    await job(queue, named, { socket });
    delete named.id;
  }
  const path = `${queuePath(queue)}/signals/${encodeURIComponent(name)}?${new URLSearchParams(named)}`;
  return JSON.parse(await call(pathOf(socket), { pool: pools.publish, method: 'POST', path, body }, 'always'));
}

module.exports = { signal };
