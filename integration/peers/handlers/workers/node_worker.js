'use strict';
// A worker with the Node client in a given folder: node node_worker.js CLIENT SOCKET HANDLERS [PREFETCH]
const { once } = require('node:events');
const { writeSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');

const [folder, socket, handlers, prefetch] = process.argv.slice(2);
/** @type {typeof import('../../../../clients/node')} */
const client = require(folder);

/** @type {() => number} */
const unixMicroseconds = () => Math.round(1000 * (performance.timeOrigin + performance.now()));

/** @type {(message: { data: Buffer }) => Promise<void>} */
async function handle({ data }) {
  const began = unixMicroseconds();
  const [number, microseconds] = data.toString().split(' ', 2).map(Number);
  if (microseconds > 0) await sleep(Math.round(microseconds / 1000));
  writeSync(1, `${number} ${began} ${unixMicroseconds()}\n`);
}

async function main() {
  const stop = new AbortController();
  process.stdin.on('end', () => stop.abort());
  writeSync(1, 'ready\n');
  await once(process.stdin, 'data');
  await client.work('default', handle, { concurrency: Number(handlers), signal: stop.signal, socket, ...(prefetch ? { prefetch: Number(prefetch) } : {}) });
}

main();
