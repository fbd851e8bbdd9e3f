// Names a job by a seq and one more member. See references_test.go.
import { cancel, job, signal, wait } from '../../node/index.js';

const [queue, seq, key, id] = process.argv.slice(2);
for (const ref of [{ seq: Number(seq), key }, { seq: Number(seq), id }]) {
  for (const call of [() => job(queue, ref), () => wait(queue, ref, { timeout: 0 }), () => signal(queue, 'go', true, ref), () => cancel(queue, ref)]) {
    const found = await call().catch((error) => { if (error.code !== 'unknown_job') throw error; });
    console.log(found ? 'found' : 'refused');
  }
}
