// The Node counterpart of main.go: worker.mjs NAME CLIENT_FOLDER.
import { createRequire } from 'node:module';

const { Reject, work } = createRequire(import.meta.url)(process.argv[3]);

function run(step) {
  console.log(step);
  return process.argv[2];
}

await work('q', async (message) => {
  const draft = await message.step('draft', () => run('draft'));
  await message.sleep('rest', '1s');
  const edit = await message.step('edit', () => run('edit'));
  if (process.argv[2] === 'first') throw new Reject('left for the next worker');
  message.output = `${draft} ${edit}`;
});
