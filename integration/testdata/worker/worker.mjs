// The Node counterpart of main.go: worker.mjs LOG CLIENT_FOLDER.
import { openSync, writeSync } from 'node:fs';
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';

const { Reject, Snooze, work } = createRequire(import.meta.url)(process.argv[3]);
const succeeded = openSync(process.argv[2], 'a');

await work('main', async (message) => {
  const [id, kind] = message.data.toString().split(' ');
  if (kind === 'slow') await sleep(300);
  if (kind === 'flaky' && message.attempt === 1) throw new Error('the first attempt fails');
  if (kind === 'bad') throw new Reject('a bad job');
  const first = message.attempt === 1 && !message.snoozes;
  if (kind === 'snoozes' && first) throw new Snooze('500ms');
  if (kind === 'throttled' && first) throw new Snooze('100ms', 'a 429', { scope: 'key' });
  writeSync(succeeded, `${id}\n`);
}, { concurrency: 8, ...(process.env.PREFETCH && { prefetch: 3 }) });
