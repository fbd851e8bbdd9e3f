'use strict';
// Measures one running broker from Node, and prints three rates: single publishes, batch publishes and work.
//
//   node trial.js Fairlead|Redis SOCKET SINGLE_JOBS BATCH_JOBS
const { sides } = require('./sides.js');

/** @typedef {import('./sides.js').Side} Side */

const BATCH = 1000; // jobs in a call
const TENANTS = 10;
const TEXT = 'x'.repeat(80); // which makes a payload of about 128 bytes
const WARM_UP = 0.2; // of the jobs, in a pass that does not count: V8 compiles meanwhile
const PATIENCE = 30_000; // ms without a new job, after which the rest count as lost

/** @type {(count: number, began: number, ended?: number) => number} */
const perSecond = (count, began, ended = performance.now()) => (1000 * count) / (ended - began);

/**
 * Works until each job has run, and returns the rate between the first start and the last. Throws unless each ran exactly once.
 * @type {(side: Side, count: number) => Promise<number>}
 */
async function workOff(side, count) {
  const stop = new AbortController();
  const seen = new Set();
  let [runs, runsBefore, first, last] = [0, -1, 0, 0];
  const watch = setInterval(() => {
    if (runs === runsBefore) stop.abort();
    runsBefore = runs;
  }, PATIENCE);
  await side.work(({ number }) => {
    last = performance.now();
    first ||= last;
    runs++;
    if (seen.add(number).size === count) stop.abort();
  }, stop.signal).finally(() => clearInterval(watch));
  if (runs !== count || seen.size !== count) throw new Error(`of ${count} jobs, ${seen.size} have run, ${runs} times in all`);
  return perSecond(count - 1, first, last);
}

/**
 * Publishes jobs one by one, then more in batches, and works all of them off.
 * @type {(side: Side, single: number, batched: number) => Promise<number[]>}
 */
async function pass(side, single, batched) {
  const payloads = Array.from({ length: single + batched }, (_, number) => ({ number, tenant: `tenant-${number % TENANTS}`, text: TEXT }));
  let began = performance.now();
  for (const payload of payloads.slice(0, single)) await side.publish(payload);
  const singleRate = perSecond(single, began);

  began = performance.now();
  for (let at = single; at < payloads.length; at += BATCH) await side.publishBatch(payloads.slice(at, at + BATCH));
  const batchRate = perSecond(batched, began);

  return [singleRate, batchRate, await workOff(side, payloads.length)];
}

async function main() {
  const [name, socket, ...counts] = process.argv.slice(2);
  const [single, batched] = counts.map(Number);
  const side = sides[name](socket);
  await pass(side, Math.ceil(WARM_UP * single), Math.ceil(WARM_UP * batched));
  const rates = await pass(side, single, batched);
  const left = await side.close();
  if (left > 0) throw new Error(`${left} jobs are left in the broker`);
  console.log(rates.join(' '));
}

main();
