'use strict';
// The helper thread talks to the agent for all workers of a process. It extends leases however busy the handlers are, and stops with
// the process: a frozen process still loses its jobs.
const { builtin } = require('./builtin.js');
const { once } = builtin('node:events');
const { join } = builtin('node:path');
const threads = builtin('node:worker_threads');
const { Worker } = require('./worker.js');

/** @typedef {import('node:worker_threads').Worker} Thread */

/** @type {Promise<Thread> | undefined} */
let shared;

/** @returns {Promise<Thread>} */
async function startThread() {
  const thread = new threads.Worker(join(__dirname, 'helper-thread.js'), { execArgv: [], env: threads.SHARE_ENV, name: 'fairlead' });
  thread.on('exit', () => { shared = undefined; });
  await once(thread, 'message');
  thread.on('error', (error) => console.error('fairlead: the helper thread failed:', error));
  thread.unref(); // the ports of the workers keep the process alive
  return thread;
}

/**
 * Starts the half of a worker that talks to the agent: in the helper thread if it is wanted and starts, else in this one.
 * @param {import('node:worker_threads').MessagePort} port
 * @param {{ capsule: string, concurrency: number, prefetch: number, lease: string | undefined, socket: string, abandonAfter: number, helper: boolean, processName: string, ackMemory: SharedArrayBuffer, offerMemory: SharedArrayBuffer | undefined }} settings
 */
async function connect(port, settings) {
  if (settings.helper) {
    try {
      shared ??= startThread();
      (await shared).postMessage({ port, settings }, [port]);
      return;
    } catch (error) {
      const message = `no helper thread (${error}): a handler that blocks for a whole lease loses its job. Keep fairlead out of bundles`;
      port.postMessage(['warn', message]);
    }
  }
  new Worker(port, { ...settings, helper: false }).run();
}

module.exports = { connect };
