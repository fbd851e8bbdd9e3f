'use strict';
// Schedules: jobs that the agent publishes again and again.
const { FairleadError } = require('./errors.js');
const { draft, requestHeaders } = require('./publish.js');
const { call } = require('./outages.js');
const { pathOf, pools, queuePath } = require('./socket.js');
const { refuseOptions, span, tenantFilter, text } = require('./values.js');

/** @type {typeof import('../index.js').schedule} */
async function schedule(queue, name, data, { cron, timezone, every, socket, ...options } = /** @type {any} */ ({})) {
  const message = draft(data, options);
  if (given(cron)) message.fields.cron = text(cron, 'cron').trim().split(/\s+/).join(' ');
  if (given(timezone)) message.fields.timezone = text(timezone, 'timezone');
  if (given(every)) message.fields.every = span(every, 'every');
  const request = { pool: pools.publish, method: 'PUT', path: schedulePath(queue, name), headers: requestHeaders(message), body: message.body };
  return readSchedule(JSON.parse(await call(pathOf(socket), request)));
}

/** @type {typeof import('../index.js').unschedule} */
async function unschedule(queue, name, { key, socket, ...unknown } = {}) {
  refuseOptions('unschedule', unknown);
  const path = `${schedulePath(queue, name)}?${new URLSearchParams({ key: text(key ?? '', 'key') })}`;
  try {
    await call(pathOf(socket), { pool: pools.publish, method: 'DELETE', path });
    return true;
  } catch (error) {
    if (error instanceof FairleadError && error.code === 'unknown_schedule') return false;
    throw error;
  }
}

/** @type {typeof import('../index.js').schedules} */
async function* schedules(queue, options = {}) {
  const { key, socket, ...unknown } = options;
  refuseOptions('schedules', unknown);
  const query = 'key' in options ? tenantFilter(key) : {};
  do {
    const page = JSON.parse(await call(pathOf(socket), { pool: pools.publish, path: `${queuePath(queue)}/schedules?${new URLSearchParams(query)}` }));
    yield* page.schedules.map(readSchedule);
    query.after = page.next;
  } while (query.after);
}

/** @type {(value: unknown) => boolean} */
const given = (value) => value !== undefined && value !== null;

/** @type {(queue: string, name: unknown) => string} */
function schedulePath(queue, name) {
  if (!given(name) || name === '') throw new TypeError('a schedule needs a name');
  return `${queuePath(queue)}/schedules/${encodeURIComponent(text(name, 'name'))}`;
}

/** @type {(answer: any) => import('../index.js').Schedule} */
function readSchedule({ next_at: next, last_at: last, last_error: lastError = '', from, ...rest }) {
  return { ...rest, fromConfig: from === 'config', lastError, ...(next && { nextAt: new Date(next) }), ...(last && { lastAt: new Date(last) }) };
}

module.exports = { readSchedule, schedule, schedules, unschedule };
