'use strict';
// The same four operations on Fairlead and on BullMQ.

const QUEUE = 'jobs';
const HANDLERS = 10;

/**
 * @typedef {{ number: number, tenant: string, text: string }} Payload
 * @typedef {object} Side
 * @property {(payload: Payload) => Promise<unknown>} publish
 * @property {(payloads: Payload[]) => Promise<unknown>} publishBatch
 * @property {(handler: (payload: Payload) => void, signal: AbortSignal) => Promise<void>} work resolves after the signal, when all is settled
 * @property {() => Promise<number>} close resolves with how many unfinished jobs the broker still holds
 */

/** @type {(socket: string) => Side} */
function fairlead(socket) {
  const client = require('../../clients/node');
  return {
    publish: (payload) => client.publish(QUEUE, payload, { key: payload.tenant, socket }),
    async publishBatch(payloads) {
      const results = await client.publishBatch(QUEUE, payloads.map((data) => ({ data, key: data.tenant })), { socket });
      for (const { error } of results) if (error) throw error;
    },
    work: (handler, signal) => client.work(QUEUE, async (message) => handler(message.json()), { concurrency: HANDLERS, signal, socket }),
    async close() {
      let left = 0;
      for await (const job of client.jobs(QUEUE, { socket })) left += Number(!job.ended);
      return left;
    },
  };
}

/** @type {(socket: string) => Side} */
function bullmq(socket) {
  // @ts-expect-error: the script run installs it outside the repository
  const { Queue, Worker } = require('bullmq');
  const connection = { path: socket };
  const queue = new Queue(QUEUE, { connection });
  return {
    publish: (payload) => queue.add('job', payload),
    publishBatch: (payloads) => queue.addBulk(payloads.map((data) => ({ name: 'job', data }))),
    async work(handler, signal) {
      const options = { connection, concurrency: HANDLERS, removeOnComplete: { age: 24 * 3600 } }; // as long as Fairlead's history
      const worker = new Worker(QUEUE, async (/** @type {{ data: Payload }} */ job) => handler(job.data), options);
      await new Promise((resolve) => { signal.addEventListener('abort', resolve); });
      await worker.close();
    },
    async close() {
      const left = await queue.getJobCountByTypes() - await queue.getCompletedCount();
      await queue.close();
      return left;
    },
  };
}

/** @type {Record<string, (socket: string) => Side>} */
const sides = { Fairlead: fairlead, Redis: bullmq };

module.exports = { sides };
