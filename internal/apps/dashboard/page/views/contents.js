// The jobs whose payloads contain a text. Only an operator can ask for them.
/** @import { Child, Job, Queue } from '../types.js' */
/** @import { Answers } from '../data.js' */
import { searchPayloads } from '../data.js';
import { h, redraw } from '../dom.js';
import { between, button, card, empty, notice } from '../parts.js';
import { localTime } from '../times.js';
import { plural } from '../words.js';
import { jobTable } from './jobs.js';

const SEARCHES_KEPT = 10;

/**
 * The time of a search, its answers, and how many pages each queue shows if the user has asked for more than one.
 * @typedef {{ at: string, answers: Answers, pagesWanted: Map<string, number> }} Search
 */

/** The latest searches, by the ids in the browser's history, so that Back returns to the same results. @type {Map<number, Search>} */
const searches = new Map();
addEventListener('signout', () => searches.clear());

/** @type {(now: string) => Search} */
function currentSearch(now) {
  const search = searches.get(history.state?.id) ?? { at: now, answers: new Map(), pagesWanted: new Map() };
  searches.set(history.state?.id, search);
  for (const id of [...searches.keys()].slice(0, -SEARCHES_KEPT)) searches.delete(id);
  return search;
}

/** A search reads every job, so it does not follow them. @type {(search: Search, now: string) => HTMLElement} */
const age = ({ at }, now) => h('div.toolbar', {},
  h('span.hint', {}, `These results are from ${localTime(at)}${Date.parse(now) - Date.parse(at) >= 1000 ? `, ${between(at, now)} ago` : ''}. They do not update.`),
  button('Search again', () => searches.delete(history.state?.id) && redraw()));

/** @typedef {{ queue: string, jobs: Job[], unsearched: number, more: boolean, pending: boolean, error?: string }} Found */

/** @type {(search: Search, queue: string, text: string) => Found} */
function searchQueue({ answers, pagesWanted }, queue, text) {
  /** @type {Found} */
  const found = { queue, jobs: [], unsearched: 0, more: true, pending: false };
  for (let pages = pagesWanted.get(queue) ?? 1, after = ''; pages > 0 && found.more; pages--) {
    const { value: page, error } = searchPayloads(queue, text, after, answers);
    if (!page) return { ...found, more: false, pending: !error, error };
    found.jobs.push(...page.jobs);
    found.unsearched += page.unsearched ?? 0;
    found.more = Boolean(page.next);
    after = page.next ?? '';
  }
  return found;
}

/** @type {(search: Search, found: Found) => Child[]} */
const remarks = ({ pagesWanted }, { queue, unsearched, more, error }) => [
  error && notice(`The payloads of ${queue} were not searched: ${error}`, 'bad'),
  unsearched > 0 && h('p.hint', {}, `In ${queue}, ${plural(unsearched, 'job')} had no payload to search. A done job keeps one that fits into history.max_payload.`),
  more && h('p', {}, button(`More in ${queue}`, () => pagesWanted.set(queue, (pagesWanted.get(queue) ?? 1) + 1) && redraw())),
];

/**
 * Searches one queue after another, because each search takes a connection for seconds. `none` says that all have ended without a match.
 * @type {(queues: Queue[], text: string, now: string) => { card: HTMLElement, none: boolean }}
 */
export function searchContents(queues, text, now) {
  const search = currentSearch(now);
  /** @type {Found[]} */
  const results = [];
  for (const { name } of queues) {
    results.push(searchQueue(search, name, text));
    if (results.at(-1)?.pending && !search.pagesWanted.has(name)) break;
  }
  const jobs = results.flatMap((found) => found.jobs);
  const pending = results.find((found) => found.pending);
  const none = jobs.length === 0 && results.every((found) => !found.pending && !found.error && !found.more);
  const body = [
    age(search, now),
    jobs.length > 0 && jobTable(jobs, now, { id: 'contents', ofAnyQueue: true }),
    pending && empty(`Searching ${pending.queue}…`),
    none && empty('No payload contains this text.'),
    ...results.flatMap((found) => remarks(search, found)),
  ];
  return { card: card('In payloads', '', ...body), none };
}
