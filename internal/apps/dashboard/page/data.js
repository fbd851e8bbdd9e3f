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

/** @type {Map<string, Answer<any> & { due: number, loading?: boolean }>} */
const answers = new Map();

/** It counts the calls of expire, because an answer that was under way at such a call is outdated too. */
let changes = 0;
let requests = new AbortController();

/** Forgets all answers and cancels the open requests, when the view changes. @type {() => void} */
export function forget() {
  answers.clear();
  requests.abort();
  requests = new AbortController();
}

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

/** A request with a body is a POST, which keeps that text out of the address. @type {(url: string, form?: URLSearchParams | string, timeout?: number) => Promise<Answer<unknown>>} */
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

/** @type {(url: string, fresh: number, form?: URLSearchParams | string, timeout?: number) => Answer<any>} */
function ask(url, fresh, form, timeout) {
  const question = `${url} ${form ?? ''}`;
  const answer = answers.get(question) ?? { due: 0 };
  answers.set(question, answer);
  const [began, changesBefore] = [performance.now(), changes];
  if (!answer.loading && answer.due <= began) {
    answer.loading = true;
    load(url, form, timeout).then((result) => {
      const now = performance.now();
      Object.assign(answer, result, { loading: false, due: changes > changesBefore ? 0 : now + Math.max(fresh, REST_FACTOR * (now - began)) });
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

/** @type {(query: Record<string, string>, fresh: number) => Answer<JobPage>} */
export const searchJobs = (query, fresh) => ask('/jobs', fresh, new URLSearchParams(query));

/** @type {(queue: string, text: string) => Answer<SchedulePage>} */
export const searchSchedules = (queue, text) => ask('/schedules', FRESH.slow, new URLSearchParams({ queue, text }));

/** @type {(queue: string, contains: string, after: string) => Answer<JobPage>} */
export function searchPayloads(queue, contains, after) {
  const page = new URLSearchParams({ max: JOBS_FOUND, ...(after && { after }) });
  return ask(`/v1/queues/${queue}/jobs/search?${page}`, Infinity, JSON.stringify({ contains }), SEARCH_TIMEOUT_MS);
}

/** @type {(queue: string, seq: number) => Answer<KeptPayload>} */
export const findKeptPayload = (queue, seq) => ask(`/kept?${new URLSearchParams({ queue, seq: String(seq) })}`, FRESH.slow);

/** @type {(queue: string, key: string) => Answer<Tenant | null>} */
export const findTenant = (queue, key) => ask(`/tenant?${new URLSearchParams({ queue, key })}`, FRESH.live);

/** @type {(queue: string, key: string) => Answer<Profile>} */
export const findProfile = (queue, key) => ask(`/profile?${new URLSearchParams({ queue, key })}`, FRESH.list);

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
