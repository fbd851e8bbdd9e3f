// The Node counterpart of main.go: worker.mjs LOG CLIENT_FOLDER.
import { openSync, writeSync } from 'node:fs';
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';

const { Reject, work } = createRequire(import.meta.url)(process.argv[3]);
const succeeded = openSync(process.argv[2], 'a');

await work('main', async (message) => {
  const [id, kind] = message.data.toString().split(' ');
  if (kind === 'slow') await sleep(300);
  if (kind === 'flaky' && message.attempt === 1) throw new Error('the first attempt fails');
  if (kind === 'bad') throw new Reject('a bad job');
  writeSync(succeeded, `${id}\n`);
}, { concurrency: 8 });
