// A transport that writes Sentry's events into the file $EVENTS and sends nothing, and a meeting point for three jobs.
import { appendFileSync } from 'node:fs';

const waiting = [];

export const meet = () => new Promise((resolve) => {
  if (waiting.push(resolve) >= 3) for (const release of waiting) release();
});

export const transport = () => ({
  async send([, items]) {
    for (const [, { tags, user, exception, breadcrumbs = [] }] of items.filter(([{ type }]) => type === 'event')) {
      const crumbs = breadcrumbs.filter(({ category }) => category === 'invoice').map(({ message }) => message);
      appendFileSync(process.env.EVENTS, `${tags?.service}, ${user?.id}: ${[...exception.values.map(({ value }) => value), ...crumbs].join(', ')}\n`);
    }
    return {};
  },
  flush: async () => true,
});
