// What programs write, for the compiler alone: npm run types.
import { FairleadError, publish, publishBatch, Reject, RetryAfter, Snooze, wait, work, type Message } from 'fairlead';
import { FakeAgent, message } from 'fairlead/testing';

await work('orders', async ({ data }: Message, { signal }) => {
  await fetch(data.toString(), { signal });
  throw new RetryAfter(5000, 'busy');
}, { concurrency: 10, onError: (error, failed) => console.error(error, failed?.seq) });

const { seq = 0, duplicate } = await publish('orders', { order: 17 }, { key: 'acme', priority: 'high', at: new Date() })
  .catch((refused: FairleadError) => ({ seq: refused.status, duplicate: refused.code === 'queue_full' }));
console.log(seq + 1, duplicate);

await work('orders', (got) => {
  got.output = got.json<{ order: number }>().order;
  throw new Snooze('30s', { scope: 'key' });
});
for (const stored of await publishBatch('orders', [{ data: '17', cost: 5 }])) console.log((await wait('orders', stored)).output);

const agent = await new FakeAgent({ levels: ['only'] }).start();
await agent.work('orders', () => { throw new Reject(); });
agent.revoke(message('17', { key: 'acme' }));
console.log(agent.settled[0]?.result === 'reject');

// @ts-expect-error: there is no such option
await work('orders', () => {}, { concurency: 1 });
// @ts-expect-error: a handler is needed
await work('orders');
