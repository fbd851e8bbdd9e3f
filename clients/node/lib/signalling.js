'use strict';
// Sending a signal to a job.
const { FairleadError } = require('./errors.js');
const { encode, readable } = require('./json.js');
const { given, reference } = require('./lookup.js');
const { call, pathOf, pools, queuePath } = require('./socket.js');
const { MAX_STEP_VALUE } = require('./steps.js');

/** @type {typeof import('../index.js').signal} */
async function signal(queue, name, value = true, to = {}) {
  if (typeof name !== 'string' || name === '') throw new TypeError('a signal needs a name: write signal(queue, name, value, { id, key })');
  const what = `the value of signal ${JSON.stringify(name)}`;
  const body = encode(what, value, Infinity, readable);
  // The agent may close the connection before a larger request is complete.
  if (Buffer.byteLength(body) > MAX_STEP_VALUE) throw new FairleadError('payload_too_large', `${what} has more than ${MAX_STEP_VALUE} bytes as JSON`, { status: 413 });
  const path = `${queuePath(queue)}/signals/${encodeURIComponent(name)}?${new URLSearchParams(recipient(to))}`;
  return JSON.parse(await call(pathOf(Object(to).socket), { pool: pools.publish, method: 'POST', path, body }));
}

/**
 * Returns the parameters that name a signal's job. With a seq, a key makes sure that the job is that tenant's.
 * @type {(to: import('../index.js').JobRef) => Record<string, string>}
 */
const recipient = (to) => ({ ...reference(to), ...given({ key: Object(to).key }) });

module.exports = { recipient, signal };
