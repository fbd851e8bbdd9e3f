'use strict';
// Lists of settlements.

/** @typedef {import('./job.js').Job} Job */
/**
 * Its output and progress are JSON text already.
 * @typedef {Record<string, any>} Settlement
 */
/** @typedef {[Job, Settlement][]} List */

// Even if every byte of its reasons is escaped, a list stays below the 4 MiB that the agent takes.
const MAX_ENTRIES = 512;
const MAX_TEXT = 512 << 10; // bytes of outputs and reasons; a larger output travels by itself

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
  const entries = list.map(([, settlement]) => {
    if (!settlement.output && !settlement.progress) return JSON.stringify(settlement);
    const { output, progress, ...rest } = settlement;
    return `${JSON.stringify(rest).slice(0, -1)},${output ? `"output":${output}` : `"progress":${progress}`}}`;
  });
  return `[${entries}]`;
}

/** @type {(problem: { status?: number }) => boolean} */
const isRefusal = ({ status }) => status === 400 || status === 413;

/**
 * Prepares a refused list for another try, and reports whether one of its entries may explain the refusal.
 *
 * If the agent refuses a whole list, each entry is then sent alone. An ack that is refused alone loses its output,
 * because the job is done all the same.
 * @type {(list: List, problem: { status?: number }) => boolean}
 */
function isolate(list, problem) {
  if (!isRefusal(problem) || list.length === 0) return false;
  if (list.length > 1) {
    for (const [job] of list) job.alone = true;
    return true;
  }
  const [[job, { output, ...rest }]] = list;
  if (output) job.settlement = { ...rest, output_dropped: true };
  return Boolean(output);
}

module.exports = { encode, first, isolate, isRefusal };
