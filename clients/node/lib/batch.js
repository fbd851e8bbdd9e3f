'use strict';
const { postWithDelivery } = require('./delivery.js');
const { FairleadError } = require('./errors.js');
const { draft } = require('./publish.js');
const { queuePath } = require('./socket.js');
const { refuseOptions } = require('./values.js');

/** @typedef {import('../index.js').BatchResult} BatchResult */

const LINES_PER_REQUEST = 1000;

/** @type {typeof import('../index.js').publishBatch} */
async function publishBatch(queue, messages, { socket, ...unknown } = {}) {
  refuseOptions('publishBatch', unknown);
  const lines = Array.from(messages, line);
  /** @type {BatchResult[]} */
  const results = [];
  while (results.length < lines.length) {
    const part = lines.slice(results.length, results.length + LINES_PER_REQUEST);
    const end = results.length + part.length;
    try {
      const answer = await postWithDelivery(socket, `${queuePath(queue)}/batch`, Buffer.concat(part));
      results.push(...`${answer}`.split('\n').filter(Boolean).map(result));
      if (results.length < end) throw new FairleadError('outcome_unknown', "the agent's answer ended early");
    } catch (error) {
      if (!(error instanceof FairleadError) || (results.length === 0 && error.code !== 'outcome_unknown')) throw error;
      const unsent = new FairleadError('not_sent', `an earlier part of the batch failed: ${error.message}`);
      while (results.length < lines.length) results.push({ duplicate: false, error: results.length < end ? error : unsent });
    }
  }
  return results;
}

/** @type {(message: import('../index.js').BatchMessage, index: number) => Buffer} */
function line(message, index) {
  try {
    const { data, ...options } = message;
    const { body, headers, contentType, fields: { lockLimit, ...fields } } = draft(data, options);
    const members = { data_base64: Buffer.from(body).toString('base64'), content_type: contentType, lock_limit: lockLimit, headers, ...fields };
    return Buffer.from(`${JSON.stringify(members)}\n`);
  } catch (cause) {
    throw new TypeError(`messages[${index}]: ${/** @type {Error} */ (cause).message}; write each job as { data, key, … }`, { cause });
  }
}

/** @type {(text: string) => BatchResult} */
function result(text) {
  const { error, ...stored } = JSON.parse(text);
  return error ? { duplicate: false, error: new FairleadError(error.code, error.message, error) } : stored;
}

module.exports = { publishBatch };
