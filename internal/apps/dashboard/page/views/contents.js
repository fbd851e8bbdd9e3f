// The jobs whose payloads contain a text. Only an operator can ask for them.
/** @import { Child, Job, Queue } from '../types.js' */
import { searchPayloads } from '../data.js';
import { h, redraw } from '../dom.js';
import { button, card, empty, notice } from '../parts.js';
import { plural } from '../words.js';
import { jobTable } from './jobs.js';

/** How many pages each queue shows, if the user has asked for more than one. @type {Map<string, number>} */
const pagesWanted = new Map();
addEventListener('popstate', () => pagesWanted.clear());

/** @typedef {{ queue: string, jobs: Job[], unsearched: number, more: boolean, pending: boolean, error?: string }} Found */

/** @type {(queue: string, text: string) => Found} */
function searchQueue(queue, text) {
  /** @type {Found} */
  const found = { queue, jobs: [], unsearched: 0, more: true, pending: false };
  for (let pages = pagesWanted.get(queue) ?? 1, after = ''; pages > 0 && found.more; pages--) {
    const { value: page, error } = searchPayloads(queue, text, after);
    if (!page) return { ...found, more: false, pending: !error, error };
    found.jobs.push(...page.jobs);
    found.unsearched += page.unsearched ?? 0;
    found.more = Boolean(page.next);
    after = page.next ?? '';
  }
  return found;
}

/** @type {(found: Found) => Child[]} */
const remarks = ({ queue, unsearched, more, error }) => [
  error && notice(`The payloads of ${queue} were not searched: ${error}`, 'bad'),
  unsearched > 0 && h('p.hint', {}, `In ${queue}, ${plural(unsearched, 'job')} had no payload to search. A done job keeps one that fits into history.max_payload.`),
  more && h('p', {}, button(`More in ${queue}`, () => pagesWanted.set(queue, (pagesWanted.get(queue) ?? 1) + 1) && redraw())),
];

/**
 * Searches one queue after another, because each search takes a connection for seconds. `none` says that all have ended without a match.
 * @type {(queues: Queue[], text: string, now: string) => { card: HTMLElement, none: boolean }}
 */
export function searchContents(queues, text, now) {
  /** @type {Found[]} */
  const results = [];
  for (const { name } of queues) {
    results.push(searchQueue(name, text));
    if (results.at(-1)?.pending && !pagesWanted.has(name)) break;
  }
  const jobs = results.flatMap((found) => found.jobs);
  const pending = results.find((found) => found.pending);
  const none = jobs.length === 0 && results.every((found) => !found.pending && !found.error && !found.more);
  const body = [
    jobs.length > 0 && jobTable(jobs, now, { id: 'contents' }),
    pending && empty(`Searching ${pending.queue}…`),
    none && empty('No payload contains this text.'),
    ...results.flatMap(remarks),
  ];
  return { card: card('In payloads', '', ...body), none };
}
