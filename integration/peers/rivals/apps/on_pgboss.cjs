// Runs the jobs on pg-boss, with a group for each tenant. It speaks the protocol that protocol.py describes.
const { appendFileSync, existsSync } = require('node:fs');
const { createInterface } = require('node:readline');
const { setTimeout: sleep } = require('node:timers/promises');
// @ts-expect-error CI does not install pg-boss.
const { PgBoss } = require('pg-boss');

/** @typedef {{id: number, tenant: string, seconds: number}} Order */

const { ADDRESS, EVENTS, RELEASE, SLOTS, LIMIT } = /** @type {Record<string, string>} */ (process.env);

/**
 * @param {string} event
 * @param {Order} order
 */
function record(event, order) {
  appendFileSync(EVENTS, `${event} ${order.id} ${Date.now() / 1000}\n`);
}

/** @param {{data: Order}[]} jobs */
async function handle([{ data: order }]) {
  record('started', order);
  if (order.seconds >= 0 && !existsSync(RELEASE)) await sleep(order.seconds * 1000);
  while (order.seconds < 0 && !existsSync(RELEASE)) await sleep(250);
  record('ended', order);
}

/**
 * Connects without a listener for errors, so that any error ends the process and fails the trial.
 * @param {object} options
 */
function connect(options) {
  return new PgBoss({ connectionString: ADDRESS, schedule: false, openTelemetry: { enabled: false }, ...options }).start();
}

async function work() {
  // Burst mode reads the backlog from statistics, which are a minute old by default.
  const boss = await connect({ useListenNotify: true, superviseIntervalSeconds: 1, monitorIntervalSeconds: 1, queueCacheIntervalSeconds: 1 });
  await boss.createQueue('jobs', { notify: true });
  const options = {
    localConcurrency: Number(SLOTS),
    groupConcurrency: Number(LIMIT) || undefined,
    // These are the lowest values that pg-boss accepts.
    pollingIntervalSeconds: 0.5,
    notifyPollingIntervalSeconds: 0.5,
    burstWhenReadyExceeds: 1,
  };
  await boss.work('jobs', options, handle);
  console.log('the worker is ready');
}

async function send() {
  const boss = await connect({ supervise: false });
  createInterface({ input: process.stdin }).on('line', async (line) => {
    /** @type {Order[]} */
    const orders = JSON.parse(line);
    const group = { id: orders[0].tenant };
    if (orders.length === 1) await boss.send('jobs', orders[0], { group });
    else await boss.insert('jobs', orders.map((data) => ({ data, group })));
    for (const order of orders) record('stored', order);
  });
}

if (process.argv[2] === 'work') work();
else send();
