// What programs write, for the compiler alone: npm run types.
import { FairleadError, job, outboxRow, publish, publishBatch, Reject, RetryAfter, setPlan, Snooze, subscribe, wait, work, type Delivery, type Handler, type Message, type StepHandler } from 'fairlead';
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
await agent.work('orders', { 'order.ship': ({ seq: shipped }) => shipped + 1 });
await work('orders', { 'order.ship': (got, { signal }) => signal.aborted || got.key, '': () => {} }, { concurrency: 50 });
await work('orders', new Map<string, Handler>());
agent.revoke(message('17', { key: 'acme' }));
console.log(agent.settled[0]?.result === 'reject');

// A handler can be called with a literal.
const literal: Message = {
  data: Buffer.from('17'), key: '', priority: 0, queue: 'q', seq: 1, attempt: 1, id: '', headers: {}, contentType: '', fence: 0, token: 't', enqueuedAt: new Date(),
  maxAttempts: 5, snoozes: 0, cost: 1, json: () => JSON.parse('17'),
};
const priced = (got: Message): number => got.json<{ price: number }>().price * got.cost + got.snoozes + got.maxAttempts;
const handler: Handler = (got) => { got.cost = priced(got); };
handler(literal, { signal: AbortSignal.abort() });
await work('orders', handler, { middleware: [(got, next) => priced(got) > 0 && next()] });
priced(message('17', { cost: 2 }));
// @ts-expect-error: a cost is a number
literal.cost = 'high';

// Types that are made from Message have its members as it does.
const billed = ({ cost, snoozes, maxAttempts, json }: Pick<Message, 'cost' | 'snoozes' | 'maxAttempts' | 'json'>) => json<number>() * cost + snoozes + maxAttempts;
const frozen = (got: Readonly<Message>): number => got.json<number>() * got.cost;
const bare = (got: Omit<Message, 'data'>): number => got.maxAttempts - got.attempt;
const charged = ({ cost }: { cost: number }): number => cost;
interface Traced extends Message { span: string }
await work('orders', (got: Delivery) => billed(got) + frozen(got) + bare(got) + charged(got));
export const spent = (got: Traced): Message['cost'] => charged(got) + charged({ ...got });

// A class can stand in for a message.
class Stub implements Message {
  data = Buffer.from('17'); key = ''; priority = 0; queue = 'q'; seq = 1; attempt = 1; id = ''; headers = {}; contentType = ''; fence = 0; token = 't';
  enqueuedAt = new Date(); maxAttempts = 5; snoozes = 0; cost = 1;
  json<T>(): T { return JSON.parse(this.data.toString()); }
}
priced(new Stub());
await work('orders', ({ cost, json }: Message) => json<number[]>().map((price) => price * cost));
await agent.work('orders', handler);

await publish('orders', '17', { id: 17, kind: 'bill', dedup: 'none' });
await publish('orders', '17', { lock: 17, lockLimit: 3 });
await work('orders', (got) => got.lock?.repeat(got.lockLimit ?? 1));
await work('queues:orders,mail', (got) => got.kind?.length);
console.log((await job('orders', 17, { payload: true })).data?.length);
for await (const { data, dropped } of await subscribe('news')) console.log(data.length + dropped);
// @ts-expect-error: there is no such dedup
await publish('orders', '17', { dedup: 'always' });

// @ts-expect-error: there is no such option
await work('orders', () => {}, { concurency: 1 });
await work('orders', () => {}, { concurrency: 32, prefetch: 4 });
// @ts-expect-error: a prefetch is a number
await work('orders', () => {}, { prefetch: true });
// @ts-expect-error: a handler is needed
await work('orders');

// Delivery is another name for Message.
export const same: [(got: Message) => Delivery, (got: Delivery) => Message] = [(got) => got, (got) => got];

// A step's value has the type that it has after JSON.
const research: StepHandler = async (got) => {
  const plan = await got.step('plan', async () => ({ urls: ['a'], at: new Date(), note: undefined as string | undefined, raw: got.json() }));
  const texts: [string, string[], string | undefined, number] = [plan.at, plan.urls, plan.note, plan.raw.pages];
  // @ts-expect-error: a stored date is a string
  plan.at.getTime();
  const nothing: null = await got.step('send', () => { console.log(texts); });
  if (await got.shouldGiveWay()) await got.sleep('nap', '1h');
  await got.sleepUntil('due', plan.at, { signal: AbortSignal.timeout(5) });
  type Json = string | number | boolean | null | Json[] | { [key: string]: Json };
  type Frozen = string | null | readonly Frozen[] | { readonly [key: string]: Frozen | undefined };
  type Dated = Date | Dated[] | { [key: string]: Dated };
  const recursive: [Json, Frozen, Json, [string, number], { doc: Json; at: string }] = [
    await got.step('json', (): Json => got.json()),
    await got.step('frozen', (): Frozen => got.json()),
    await got.step('dated', (): Dated => got.json()),
    await got.step('tuple', (): [Date, number] => [new Date(), 1]),
    await got.step('inside', async () => ({ doc: got.json() as Json, at: new Date() })),
  ];
  got.output = recursive;
  return nothing;
};
await research(message('17'), { signal: AbortSignal.abort() });
await work('orders', research);
await work('orders', (got) => got.step('a', () => 1));
await agent.work('orders', { research, other: (got) => got.sleep('nap', 1000) });
console.log((await job('orders', 17)).steps?.[0]?.at.getTime(), await setPlan('acme', null, { queue: 'orders' }));
console.log(outboxRow('orders', { order: 17 }, { key: 'acme', lockLimit: 2 }).options.length);
// @ts-expect-error: a row goes to the relay's agent
outboxRow('orders', '', { socket: '/run/other.sock' });
