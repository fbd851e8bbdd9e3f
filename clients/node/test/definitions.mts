// What the compiler must accept and refuse of typed jobs: npm run types.
import { ANY_TENANT, defineJob, work } from 'fairlead';
import { FakeAgent } from 'fairlead/testing';
import { z } from 'zod';

const summarize = defineJob('docs', 'summarize', {
  input: z.object({ text: z.string(), pages: z.number().default(1) }),
  output: z.object({ words: z.number(), tone: z.enum(['dry', 'warm']) }),
});
const remind = defineJob<{ at: Date }, number>('docs', 'remind');
const log = defineJob('docs', 'log', { input: z.string().transform((text) => text.length) });

const summarizer = summarize.handle(async (doc, message) => ({ words: await message.step('count', () => doc.pages + 1), tone: 'dry' }));
await work('docs', summarizer);
await work('docs', [summarizer, remind.handle(({ at }) => Date.parse(at)), log.handle((length) => { length.toFixed(); })]);
await work('docs', { [summarize.kind]: summarizer, other: (message) => message.seq });
await new FakeAgent().work('docs', [summarizer]);
(await summarize.result(await summarize.publish({ text: 'a' }, { key: 'acme' }))).words.toFixed();
(await remind.result(await remind.publish({ at: new Date() }))).toFixed();

const transfer = defineJob<{ ids: bigint[] }, bigint>('docs', 'transfer');
transfer.handle(({ ids }) => BigInt((ids satisfies (number | bigint)[]).length));
(await transfer.result({ id: 'may', key: ANY_TENANT })) satisfies string;

// @ts-expect-error a field has the wrong type
await summarize.publish({ text: 17 });
// @ts-expect-error a field is missing
await summarize.publish({ pages: 2 });
// @ts-expect-error a field is misspelled
await summarize.publish({ text: 'a', page: 2 });
// @ts-expect-error the definition sets the kind
await summarize.publish({ text: 'a' }, { kind: 'other' });
// @ts-expect-error the publisher gives the value before its transform
await log.publish(3);
// @ts-expect-error type parameters check the payload too
await remind.publish({ at: 17 });
// @ts-expect-error the handler needs a field that the payload lacks
summarize.handle((doc: { text: string; pages: number; url: string }) => ({ words: doc.pages, tone: 'dry' }));
// @ts-expect-error the handler returns the wrong type
summarize.handle(async () => ({ words: 'many', tone: 'dry' }));
// @ts-expect-error the handler returns nothing
summarize.handle(async () => {});
// @ts-expect-error a Date arrives as a string
remind.handle(({ at }) => at.getTime());
// @ts-expect-error the result has no such field
(await summarize.result(1)).title;
// @ts-expect-error the result is a number
(await remind.result(1)).length;
// @ts-expect-error a plain handler has no kind
await work('docs', [() => {}]);
// @ts-expect-error this is not a schema
defineJob('docs', 'bad', { input: { text: 'string' } });

const review = defineJob<string, boolean>('docs', 'review');
review.handle(async (text, message) => {
  await message.step('read', async () => ({ tokens: text.length }), { cost: 600, used: (page) => page.tokens });
  // @ts-expect-error the result has no such member
  await message.step('count', () => 1, { used: (count) => count.tokens });
  // @ts-expect-error it is null after a timeout
  return (await message.waitFor<{ ok: boolean }>('approval', { timeout: '3d' })).ok;
});
void review.signal('approval', { ok: true }, { id: 'd17', key: 'acme' });
review.handle(async (_, message) => {
  const answer = await message.waitFor('approval', { timeout: '3d', schema: z.object({ ok: z.boolean(), by: z.string().transform((name) => name.length) }) });
  answer?.by.toFixed();
  // @ts-expect-error the schema has no such member
  answer?.okay;
  return answer?.ok ?? (await message.waitFor('untyped', { timeout: '3d' })).anything;
});

defineJob('docs', 'export', { input: z.string(), retry: { maxAttempts: 3, backoff: [1000, '1m'] } });
defineJob<string>('docs', 'export', { retry: { backoff: '1m' } });
await summarize.publishBatch([{ data: { text: 'a' }, key: 'acme' }]);
await summarize.schedule('daily', { text: 'a' }, { key: 'acme', cron: '@daily' });
// @ts-expect-error a batch checks its payloads
await summarize.publishBatch([{ data: { text: 17 } }]);
// @ts-expect-error so does a schedule
await summarize.schedule('daily', { text: 17 }, { every: '1d' });
// @ts-expect-error a schedule needs times
await summarize.schedule('daily', { text: 'a' }, { key: 'acme' });
