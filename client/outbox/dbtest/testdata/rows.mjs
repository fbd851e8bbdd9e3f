// Reads jobs as JSON. It publishes each to the queue "direct", makes its row for the queue "rows", and prints what became of both.
import { json } from 'node:stream/consumers';
import { FairleadError, outboxRow, publish } from '../../../../clients/node/index.js';

async function attempt(call, queue, job) {
  const options = Object.entries(job.options).map(([name, value]) => [name.replace(/_(.)/, (_, letter) => letter.toUpperCase()), value]);
  try {
    return [await call(job.queue ?? queue, Buffer.from(job.data, 'base64'), Object.fromEntries(options)), ''];
  } catch (error) {
    return [null, error instanceof FairleadError ? error.code : 'client'];
  }
}

const outcomes = [];
for (const job of await json(process.stdin)) {
  const [row, rowError] = await attempt(outboxRow, 'rows', job);
  outcomes.push({ row: row && Object.values(row), rowError, directError: (await attempt(publish, 'direct', job))[1] });
}
console.log(JSON.stringify(outcomes));
