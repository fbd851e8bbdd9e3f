// What a view needs beside the overview. A view asks while it is built, gets the last answer, and is built again when a new one comes.
/** @import { DeadPage, DeadSummary, JobPage, KeptPayload, Moment, Profile, SchedulePage, Tenant, Worker } from './types.js' */
import { redraw } from './dom.js';
import { ROOT } from './root.js';

/** @template T @typedef {{ value?: T, error?: string }} Answer */

const TIMEOUT_MS = 20000;
const SEARCH_TIMEOUT_MS = 60000; // the agent's limit; see actionTimeout
const JOBS_FOUND = '25';
const REST_FACTOR = 4; // a slow question is asked less often
/** How old an answer may become, in milliseconds. */
export const FRESH = { live: 500, list: 2500, slow: 10000, rare: 60000 };

/** The answers by their questions. @typedef {Map<string, Answer<any> & { due: number, loading?: boolean }>} Answers */

/** @type {Answers} */
const answers = new Map();
const LIST = /^\/(jobs|v1)\b/; // the questions that a list's filters change

/** It counts the calls of expire, because an answer that was under way at such a call is outdated too. */
let changes = 0;
let requests = new AbortController();

/** Forgets all answers, or those of lists, and cancels the open requests. @type {(onlyLists?: boolean) => void} */
export function forget(onlyLists = false) {
  for (const question of answers.keys()) if (!onlyLists || LIST.test(question)) answers.delete(question);
  requests.abort();
  requests = new AbortController();
}

/** Reports whether the view still waits for a first answer. @type {() => boolean} */
export const isAwaited = () => [...answers.values()].some((answer) => answer.loading && !('error' in answer));

/** Asks all questions again after an action. The old answers stay until the new ones come. @type {() => void} */
export function expire() {
  changes++;
  for (const answer of answers.values()) answer.due = 0;
}

/** Keeps the digits of a number that JavaScript would round, such as an id in an output. @type {(key: string, value: unknown, context?: { source: string }) => unknown} */
function exact(_, value, context) {
  const rounded = Number.isInteger(value) && !Number.isSafeInteger(value);
  return rounded && context ? Reflect.get(JSON, 'rawJSON')(context.source) : value;
}

/** The admin socket's calls refuse in JSON, and the dashboard's own in plain text. @type {(body: string) => string} */
export function refusal(body) {
  try {
    return JSON.parse(body).error.message;
  } catch {
    return body.trim();
  }
}

/** A request with a body is a POST, which keeps that text out of the address. @type {(url: string, form?: URLSearchParams | string, timeout?: number) => Promise<Answer<any>>} */
async function load(url, form, timeout = TIMEOUT_MS) {
  try {
    const signal = AbortSignal.any([requests.signal, AbortSignal.timeout(timeout)]);
    const reply = await fetch(ROOT + url, { signal, ...(form && { method: 'POST', body: form }) });
    const body = await reply.text();
    return reply.ok ? { value: JSON.parse(body, exact), error: undefined } : { error: refusal(body) };
  } catch (error) {
    const late = error instanceof DOMException && error.name === 'TimeoutError';
    return { error: late ? `The agent has not answered within ${timeout / 1000} seconds.` : 'The agent does not answer.' };
  }
}

/** @type {(url: string, fresh: number | ((value: any) => number), form?: URLSearchParams | string, options?: { timeout?: number, store?: Answers }) => Answer<any>} */
function ask(url, fresh, form, { timeout, store = answers } = {}) {
  const question = `${url} ${form ?? ''}`;
  const answer = store.get(question) ?? { due: 0 };
  store.set(question, answer);
  const [began, changesBefore, { signal }] = [performance.now(), changes, requests];
  if (!answer.loading && answer.due <= began) {
    answer.loading = true;
    load(url, form, timeout).then((result) => {
      const now = performance.now();
      const rest = Math.max(typeof fresh === 'number' ? fresh : fresh(result.value), REST_FACTOR * (now - began));
      Object.assign(answer, { loading: false }, !signal.aborted && { ...result, due: changes > changesBefore ? 0 : now + rest });
      redraw();
    });
  }
  return answer;
}

/** The state "all" is the same as none. @type {(query: Record<string, string>, fresh?: number) => Answer<JobPage>} */
export function findJobs(query, fresh = FRESH.list) {
  const parameters = new URLSearchParams(query);
  if (query.state === 'all') parameters.delete('state');
  return ask(`/jobs?${parameters}`, fresh);
}

/** @type {(query: Record<string, string>) => Promise<Answer<unknown>>} */
export const findJobsOnce = (query) => load(`/jobs?${new URLSearchParams(query)}`);

/** Lists the paused ones first. @type {(query: Record<string, string>) => Answer<SchedulePage>} */
export const findSchedules = (query) => ask(`/schedules?${new URLSearchParams(query)}`, FRESH.list);

// What a user has typed into the search box can be part of a payload, so these questions keep it out of their addresses.

/** It follows unfinished jobs as a list does. @type {(query: Record<string, string>) => Answer<JobPage>} */
export const searchJobs = (query) => ask('/jobs', (/** @type {JobPage | undefined} */ page) => (
  page?.jobs.some((job) => !job.ended_at) ? FRESH.list : FRESH.slow), new URLSearchParams(query));

/** The agent reads lists of jobs for this, so it is asked once. @type {(queue: string, text: string) => Answer<string[]>} */
export const searchTenants = (queue, text) => ask('/suggestions', Infinity, new URLSearchParams({ queue, text }));

/** @type {(queue: string, text: string) => Answer<SchedulePage>} */
export const searchSchedules = (queue, text) => ask('/schedules', FRESH.slow, new URLSearchParams({ queue, text }));

/** The caller keeps the answers, so they outlast the view. @type {(queue: string, contains: string, after: string, store: Answers) => Answer<JobPage>} */
export function searchPayloads(queue, contains, after, store) {
  const page = new URLSearchParams({ max: JOBS_FOUND, ...(after && { after }) });
  return ask(`/v1/queues/${queue}/jobs/search?${page}`, Infinity, JSON.stringify({ contains }), { timeout: SEARCH_TIMEOUT_MS, store });
}

/** @type {(queue: string, seq: number) => Answer<KeptPayload>} */
export const findKeptPayload = (queue, seq) => ask(`/kept?${new URLSearchParams({ queue, seq: String(seq) })}`, FRESH.slow);

/** @type {(queue: string, key: string) => Answer<Tenant | null>} */
export const findTenant = (queue, key) => ask(`/tenant?${new URLSearchParams({ queue, key })}`, FRESH.live);

/** @type {(queue: string, key: string) => Answer<Profile>} */
export const findProfile = (queue, key) => ask(`/profile?${new URLSearchParams({ queue, key })}`, FRESH.list);

/** @type {(queue: string, key: string) => Promise<Answer<Profile>>} */
export const findProfileOnce = (queue, key) => load(`/profile?${new URLSearchParams({ queue, key })}`);

/** @type {() => Answer<{ workers: Worker[] }>} */
export const findWorkers = () => ask('/workers', FRESH.list);

// Dead letters are read once for each view: a summary reads all of them, and rows must not move while an operator selects some.

/** @type {(queue: string, filters: Record<string, string>) => Answer<DeadSummary>} */
export const findDeadGroups = (queue, filters) => ask(`/v1/queues/${queue}/dead/summary?${new URLSearchParams(filters)}`, Infinity);

/** @type {(queue: string, filters: Record<string, string>) => Answer<DeadPage>} */
export const findDeadLetters = (queue, filters) => ask(`/v1/queues/${queue}/dead?${new URLSearchParams(filters)}`, Infinity);

/** @type {(queue: string) => Moment[]} */
export function lastHour(queue) {
  const all = ask('/history', FRESH.slow).value ?? {};
  return Object.hasOwn(all, queue) ? all[queue] : [];
}
