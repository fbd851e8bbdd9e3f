// A typed job with zod, whose score changes in JSON. "work QUEUE" runs it, and "ask QUEUE…" publishes it to each queue and prints the results.
import { defineJob, work } from 'fairlead';
import { z } from 'zod';

const input = z.object({ fullText: z.string(), due: z.coerce.date() });
const output = z.object({ wordCount: z.number(), year: z.number(), score: z.number().nullish() });

for (const queue of process.argv.slice(3)) {
  const summarize = defineJob(queue, 'summarize', { input, output });
  if (process.argv[2] === 'work') {
    await work(queue, summarize.handle(({ fullText, due }) => ({ wordCount: fullText.split(' ').length, year: due.getUTCFullYear(), score: NaN })));
  } else {
    const { wordCount, year } = await summarize.result(await summarize.publish({ fullText: 'a ü c', due: new Date('2030-06-01') }));
    console.log(`${wordCount} ${year}`);
  }
}
