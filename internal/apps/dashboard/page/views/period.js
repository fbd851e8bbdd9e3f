// The period of a list of ended jobs.
import { findJobsOnce } from '../data.js';
import { open } from '../dialog.js';
import { go, hereWith } from '../links.js';
import { button } from '../parts.js';
import { boundText, localTime, withZone } from '../times.js';
import { visible } from '../words.js';

/** The agent checks the period before the page shows it. @type {(query: Record<string, string>, bound: string, typed: string) => Promise<string>} */
async function checkedBound({ queue, since, until }, bound, typed) {
  const time = withZone(typed, bound === 'until', since);
  if (!time) return '';
  const { error } = await findJobsOnce({ queue, ...(since && { since }), ...(until && { until }), [bound]: time });
  if (error?.startsWith(`${bound}=`)) throw new Error(`Use a time such as ${localTime(Date.now())} or 2027-01-04T09:00:00Z, or a duration such as 2h.`);
  if (error) throw new Error(error);
  return time;
}

/** @type {(query: Record<string, string>, bound: string) => unknown} */
const askForBound = (query, bound) => open({
  title: `Ended ${bound}`,
  field: { id: 'time', label: `A local time such as ${localTime(Date.now())}, or 2h for two hours ago. Leave it empty for no bound.`, value: boundText(query[bound] ?? '') },
  choices: [['Filter', async (typed, panel) => {
    const time = await checkedBound(query, bound, typed);
    if (panel.shown) go(hereWith({ [bound]: time, after: '' }));
    panel.close();
  }]],
});

/** Selects ended jobs by the time of their end. @type {(query: Record<string, string>) => HTMLElement[]} */
export const periodChoices = (query) => ['since', 'until'].map((bound) => (
  button(`Ended ${bound}${query[bound] ? ` ${visible(boundText(query[bound]))}` : '…'}`, () => askForBound(query, bound), 'period', bound)));
