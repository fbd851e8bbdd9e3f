// A job's life in words.
/** @import { Attempt, Child, Job, Queue } from '../types.js' */
import { h } from '../dom.js';
import { jobURL } from '../links.js';
import { between, block, duration } from '../parts.js';
import { localTime } from '../times.js';
import { plural, visible } from '../words.js';
import { TONES } from './jobs.js';

const MOST_AHEAD = 1000; // the agent counts no further

/** By state, or by the reason of a dead letter. @type {Record<string, string>} */
const ENDINGS = {
  rejected: 'The app rejected this job, so it became a dead letter.',
  max_attempts: 'This job used all its attempts, so it became a dead letter.',
  cancelled: 'This job was cancelled.',
  expired: "This job's time to live ran out.",
  evicted: 'The queue was full, and evicted this job to make room.',
  purged: 'This job was purged.',
  replaced: 'A newer job replaced this one.',
};

/** @type {(job: Job) => boolean} */
export const hasEnded = (job) => !['delayed', 'waiting', 'running', 'retrying'].includes(job.state);

/** Why a job that has begun is waiting again. @type {Record<string, string>} */
const PAUSES = {
  sleep: 'Its sleep has ended. ', give_way: 'Paused to give way to another job. ', stopping: 'Paused because its worker stopped. ',
  signal: 'Its wait has ended. ', budget: 'Paused until the budget allows its next step. ', storage: 'Paused until there is room to store its next step. ',
};

/** @type {(job: Job) => string} */
const awaitedSignals = ({ waiting_for: waits = [] }) =>
  waits.map(({ name, until }) => `Waiting for the signal “${visible(name)}” until ${localTime(until)}.`).join(' ');

/** @type {(job: Job, queue: Queue) => string} */
function whyItWaits(job, queue) {
  const ahead = job.ahead ?? 0;
  const place = ahead ? `Waiting behind ${ahead < MOST_AHEAD ? '' : 'at least '}${plural(ahead, 'job')} of the same tenant.` : "First in its tenant's line.";
  const above = queue.levels.slice(0, job.priority).reduce((sum, level) => sum + level.waiting, 0);
  if (queue.problems?.length) return `${place} The queue cannot serve: ${visible(queue.problems[0].message)}.`;
  if (job.held_back) return `${place} Held back: ${visible(job.held_back.says)}.`;
  if (!queue.in_flight && !queue.delivered_per_second && queue.window_seconds) return `${place} No worker is taking jobs from this queue.`;
  return above ? `${place} Higher levels come first, with ${plural(above, 'job')} waiting.` : `${place} It is waiting for its turn and for a free worker.`;
}

/** @type {(job: Job, queue: Queue, now: string) => string} */
export function summary(job, queue, now) {
  const next = job.next_at ? `in ${between(now, job.next_at)}` : 'soon';
  switch (job.state) {
    case 'delayed': return `${job.retry ? "A retry by the app's framework" : 'Delayed'}: it enters the queue ${next}.`;
    case 'waiting': return `${PAUSES[job.paused ?? ''] ?? ''}${whyItWaits(job, queue)}`;
    case 'running': return `Attempt ${job.attempt} is running.`;
    case 'retrying':
      if (job.paused === 'signal' && job.waiting_for) return awaitedSignals(job);
      if (job.paused === 'storage') return PAUSES.storage.trim();
      if (job.paused) return `${job.paused === 'sleep' ? 'Sleeping' : 'Paused'}: it resumes ${next}.`;
      return job.snooze_reason ? `Snoozed: it may run again ${next}. Reason: ${visible(job.snooze_reason)}` : `Backing off: the next attempt may start ${next}.`;
    case 'done':
      if (job.attempts.at(-1)?.error) return "Its attempt failed, and the app's framework handled the error. A retry is a new job with the same id.";
      return `Finished after ${plural(job.attempt, 'attempt')}.`;
    default: return ENDINGS[job.reason ?? ''] ?? ENDINGS[job.state] ?? `This job is ${job.state}.`;
  }
}

/** @type {(job: Job) => string} */
export function estimatedPlace({ place, at_least: atLeast }) {
  if (place === undefined) return '';
  return place ? `Behind ${atLeast ? 'at least' : 'about'} ${plural(place, 'job')} of all tenants (estimate)` : 'Next to start (estimate)';
}

/** @type {(job: Job, now: string) => string} */
export function estimatedStart({ expected_at: at, at_least: atLeast }, now) {
  if (!at) return '';
  if (Date.parse(at) - Date.parse(now) < 1000) return atLeast ? '' : 'Any moment (estimate)';
  return `In ${atLeast ? 'at least' : 'about'} ${between(now, at)} (estimate)`;
}

/** @type {(time: string) => HTMLElement} */
const timestamp = (time) => h('time', { datetime: time, title: time }, localTime(time));

/** Lists the steps that the job has stored, with their names as the app wrote them. @type {(job: Job) => HTMLElement} */
export const storedSteps = ({ steps = [] }) => h('ol.timeline', {},
  ...steps.map(({ name, at, cost, signal }) => h(`li.${TONES.done}`, {}, h('div', {},
    h('span', {}, signal && 'Wait for ', h('bdi', {}, visible(name)), cost !== undefined && `, cost ${cost}`), timestamp(at)))));

/** Lists the steps and signals of a job that is done. @type {(log: NonNullable<Job['step_log']>) => HTMLElement} */
export const loggedSteps = ({ steps }) => h('ol.timeline', {},
  ...steps.map(({ name, at, signal, timed_out: timedOut }) => h(`li.${timedOut ? TONES.retrying : TONES.done}`, {}, h('div', {},
    h('span', {}, signal && (timedOut ? 'No signal ' : 'Signal '), h('bdi', {}, visible(name))), timestamp(at)))));

/** @type {(tone: string, title: string, time?: string, ...body: Child[]) => HTMLElement} */
const step = (tone, title, time, ...body) => h(`li.${tone}`, {},
  h('div', {}, h('b', {}, title), time && timestamp(time)), ...body);

/**
 * An attempt that pauses keeps only the start of its latest run. This returns the time of the first known step of its earlier runs.
 * Steps from before the job was published belong to a dead letter, and a signal can arrive before any run.
 * @type {(attempt: Attempt, job: Job) => string | undefined}
 */
function stepBeforePause({ attempt, started_at: start }, job) {
  const since = attempt === 1 ? job.enqueued_at : job.attempts.find((one) => one.attempt === attempt - 1)?.ended_at;
  if (!since || !start) return undefined;
  const steps = job.steps ?? job.step_log?.steps ?? [];
  return steps.find(({ at, signal }) => !signal && Date.parse(at) > Date.parse(since) && Date.parse(at) < Date.parse(start))?.at;
}

/** @type {(attempt: Attempt, job: Job, now: string) => HTMLElement} */
function attemptStep(attempt, job, now) {
  const { started_at: start, agent, error } = attempt;
  const running = job.state === 'running' && attempt === job.attempts.at(-1);
  const end = running ? now : attempt.ended_at;
  const said = [start && end && `for ${duration(start, end)}`, agent && `on ${visible(agent)}`].filter(Boolean).join(' ');
  const earlier = stepBeforePause(attempt, job);
  return step(error ? 'bad' : 'busy', `Attempt ${attempt.attempt}${error ? ' failed' : ''}`, earlier ?? start,
    earlier && start && h('p.hint', {}, 'Shown at its earliest listed step. Its latest run began on ', timestamp(start), '.'),
    said && h('p.hint', {}, `${running ? 'Running' : 'Ran'} ${said}`), error && block(error, 'bad'));
}

/** The job before a framework's retry. The agent looks it up only until the retry starts. @type {(job: Job) => HTMLElement} */
function earlierStep({ queue, retry_of: seq, retry_error: error }) {
  if (!seq) return step('warn', 'Retry of an earlier job', undefined, h('p.hint', {}, "That job has the same id. Only the queue's history keeps it, with its error."));
  return step(error ? 'bad' : 'warn', error ? 'An earlier job failed' : 'Retry of an earlier job', undefined,
    h('p.hint', {}, h('a', { href: jobURL(queue, seq) }, 'Show the earlier job')), error && block(error, 'bad'));
}

/** @type {(attempts: number) => Child} */
const gap = (attempts) => attempts > 0 && step('', `${plural(attempts, 'attempt')}, not kept`);

/** @type {(job: Job, now: string) => HTMLElement} */
export function timeline(job, now) {
  const took = job.enqueued_at && job.ended_at && h('p.hint', {}, `${duration(job.enqueued_at, job.ended_at)} after it was published`);
  return h('ol.timeline', {},
    job.retry && earlierStep(job),
    step('', 'Published', job.enqueued_at),
    job.attempts.length === 0 && gap(job.attempt),
    ...job.attempts.flatMap((attempt, i) => [gap(attempt.attempt - (job.attempts[i - 1]?.attempt ?? 0) - 1), attemptStep(attempt, job, now)]),
    hasEnded(job) ? step(TONES[job.state] ?? '', job.state, job.ended_at, took) : job.next_at && step('warn', 'Due', job.next_at));
}
