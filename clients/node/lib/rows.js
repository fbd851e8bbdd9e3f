'use strict';
// A job as a row of the table "outbox", which the app inserts within its own transaction.
const { draft } = require('./publish.js');
const { checkJob } = require('./row-rules.js');
const { trimId } = require('./values.js');

/**
 * Removes the spaces around the values, as HTTP does for a publish. A key and a lock are percent-encoded there, so they keep theirs.
 * @type {(values: Record<string, string>, kept?: string[]) => [string, string][]}
 */
const trimmed = (values, kept = []) => Object.entries(values).map(([name, value]) => [name, kept.includes(name) ? value : trimId(value)]);

/** @type {typeof import('../index.js').outboxRow} */
function outboxRow(queue, data, options = {}) {
  if ('socket' in options) throw new TypeError("a row has no option socket, because its job goes to the relay's agent: leave it out");
  const message = draft(data, options);
  const body = Buffer.from(/** @type {Uint8Array} */ (message.body));
  const given = trimmed({ ...message.fields, contentType: `${message.contentType ?? ''}` }, ['key', 'lock']).filter(([, value]) => value);
  const headers = Object.fromEntries(trimmed(message.headers));
  const { key = '', contentType = '', lockLimit, ...fields } = checkJob(queue, body, Object.fromEntries(given), headers);
  // By default, a repeat that is due is not compared with the job that was delayed.
  if (fields.at && !fields.replace) fields.dedup ??= 'window';
  // In the column "payload", jsonb would change the data. Without a content type, a relay assumes JSON.
  const line = { ...fields, lock_limit: lockLimit, content_type: contentType, data_base64: body.toString('base64') };
  return { queue, tenant: key, payload: 'null', options: JSON.stringify(Object.keys(headers).length > 0 ? { ...line, headers } : line) };
}

module.exports = { outboxRow };
