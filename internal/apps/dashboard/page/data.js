// What a view needs beside the overview. A view asks while it is built, gets the last answer, and is built again when a new one comes.
/** @import { DeadPage, DeadSummary, JobPage, Moment, Profile, Tenant, Worker } from './types.js' */
import { redraw } from './dom.js';
import { ROOT } from './root.js';

/** @template T @typedef {{ value?: T, error?: string }} Answer */

const TIMEOUT_MS = 20000;
const REST_FACTOR = 4; // a slow question is asked less often
/** How old an answer may become, in milliseconds. */
export const FRESH = { live: 500, list: 2500, slow: 10000 };

/** @type {Map<string, Answer<any> & { due: number }>} */
const answers = new Map();

/** Forgets all answers, when the view changes. @type {() => void} */
export const forget = () => answers.clear();

/** Keeps the digits of a number that JavaScript would round, such as an id in an output. @type {(key: string, value: unknown, context?: { source: string }) => unknown} */
function exact(_, value, context) {
  const rounded = Number.isInteger(value) && !Number.isSafeInteger(value);
  return rounded && context ? Reflect.get(JSON, 'rawJSON')(context.source) : value;
}

/** The admin socket's calls refuse in JSON, and the dashboard's own in plain text. @type {(body: string) => string} */
function refusal(body) {
  try {
    return JSON.parse(body).error.message;
  } catch {
    return body.trim();
  }
}

/** @type {(url: string) => Promise<Answer<unknown>>} */
async function load(url) {
  try {
    const reply = await fetch(ROOT + url, { signal: AbortSignal.timeout(TIMEOUT_MS) });
    const body = await reply.text();
    return reply.ok ? { value: JSON.parse(body, exact), error: undefined } : { error: refusal(body) };
  } catch {
    return { error: 'The agent does not answer.' };
  }
}

/** @type {(url: string, fresh: number) => Answer<any>} */
function ask(url, fresh) {
  const answer = answers.get(url) ?? { due: 0 };
  answers.set(url, answer);
  const began = performance.now();
  if (answer.due <= began) {
    answer.due = Infinity;
    load(url).then((result) => {
      const now = performance.now();
      Object.assign(answer, result, { due: now + Math.max(fresh, REST_FACTOR * (now - began)) });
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
