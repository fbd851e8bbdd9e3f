'use strict';
// Lists of settlements, for agents of any version.
const { milliseconds } = require('./values.js');

/** @typedef {import('./job.js').Job} Job */
/**
 * Its output and progress are JSON text already. `ownSnooze` marks a pause that the handler has thrown as a Snooze, and is not sent.
 * @typedef {Record<string, any>} Settlement
 */
/** @typedef {[Job, Settlement][]} List */

// Even if every byte of its reasons is escaped, a list stays below the 4 MiB that the agent takes.
const MAX_ENTRIES = 512;
const MAX_TEXT = 512 << 10; // bytes of outputs and reasons; a larger output travels by itself
const OLDER_MAX_DELAY = 365 * 24 * 3600_000; // the limit of an agent up to 0.8.0

/**
 * Removes as many jobs from a set as fit into a request, and pairs each with its settlement.
 * @type {(jobs: Set<Job>, settlementOf: (job: Job) => Settlement) => List}
 */
function first(jobs, settlementOf) {
  /** @type {List} */
  const list = [];
  let size = 0;
  for (const job of jobs) {
    const settlement = settlementOf(job);
    size += Buffer.byteLength(settlement.output ?? settlement.reason ?? '');
    if (list.length > 0 && (list.length === MAX_ENTRIES || size > MAX_TEXT || job.alone || list[0][0].alone)) break;
    list.push([job, settlement]);
    jobs.delete(job);
  }
  return list;
}

/** @type {(list: List) => string} */
function encode(list) {
  const entries = list.map(([, given]) => {
    const settlement = given.ownSnooze ? { ...given, ownSnooze: undefined } : given;
    if (!settlement.output && !settlement.progress) return JSON.stringify(settlement);
    const { output, progress, ...rest } = settlement;
    return `${JSON.stringify(rest).slice(0, -1)},${output ? `"output":${output}` : `"progress":${progress}`}}`;
  });
  return `[${entries}]`;
}

/**
 * Removes the causes from a refused list, and reports whether it had any. An agent up to 0.7.0 knows none, and may well accept the rest.
 * @type {(list: List, problem: { status?: number }) => boolean}
 */
function dropCauses(list, { status }) {
  const withCause = status === 400 ? list.filter(([, one]) => one.cause) : [];
  for (const [job, settlement] of withCause) job.settlement = { ...settlement, cause: undefined };
  return withCause.length > 0;
}

/**
 * Prepares a refused list for another try, and reports whether its content may explain the refusal.
 *
 * An agent refuses a whole list for one entry: an older one knows no pause, snooze, cost, output or progress. Such entries are then sent one
 * by one, and only an entry that is refused by itself is reduced to what every agent takes.
 * @type {(list: List, problem: { status?: number }) => boolean}
 */
function reduce(list, { status }) {
  if (status !== 400 && status !== 413) return false;
  /** @type {(one: Settlement) => boolean} */
  const isTooLong = (one) => milliseconds(one.delay) > OLDER_MAX_DELAY;
  const newest = list.filter(([, one]) => one.pause || isTooLong(one)); // the other entries may well be fine
  const suspects = newest.length > 0 ? newest
    : list.filter(([, one]) => one.result === 'snooze' || (one.cost ?? one.output ?? one.output_dropped ?? one.progress) !== undefined);
  for (const [job, settlement] of suspects) {
    const { token, result, delay, reason, scope, pause, cost, ownSnooze } = settlement;
    if (result === 'extend') job.noProgress = true;
    else if (list.length > 1) job.alone = true;
    else if (isTooLong(settlement)) job.settlement = { ...settlement, delay: `${OLDER_MAX_DELAY}ms` }; // a sleep then pauses again for the rest
    // An agent without pauses charges every run, so only the last run of a job with steps should pay.
    else if (pause) job.settlement = { token, result, delay, reason, scope: 'job', cost: ownSnooze ? cost : cost ?? 0 };
    else if (scope === 'queue') job.settlement = { ...settlement, scope: 'key' }; // which still uses no attempt
    else job.settlement = { token, result: result === 'snooze' ? 'nack' : result, delay, reason };
  }
  return suspects.length > 0;
}

module.exports = { dropCauses, encode, first, reduce };
