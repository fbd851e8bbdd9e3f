// Lists of jobs. The state, the kind and the page are part of the address.
/** @import { Child, Job, Queue } from '../types.js' */
/** @import { Column } from '../table.js' */
import { findJobs, FRESH } from '../data.js';
import { h } from '../dom.js';
import { go, hereWith, jobLink, kindLink, queueLink, tenantLink } from '../links.js';
import { badge, between, card, delayedRetries, duration, empty, nextPage, notice, pager, tab } from '../parts.js';
import { table } from '../table.js';
import { short, visible } from '../words.js';
import { periodChoices } from './period.js';

/** What a list shows unless its address names a state, in this order. */
const UNFINISHED = ['running', 'waiting', 'retrying', 'paused', 'delayed'];

const SLOWEST_SHOWN = '50';

/** The states of a job, with their colours. @type {Record<string, string>} */
export const TONES = {
  delayed: '', waiting: '', running: 'busy', retrying: 'warn', paused: '', done: 'good', dead: 'bad',
  cancelled: '', expired: '', evicted: '', purged: '', replaced: '',
};

/** The API calls a job "retrying" while it is paused between its steps. @type {(job: Job) => HTMLElement} */
function stateBadge(job) {
  const state = job.paused && job.state === 'retrying' ? 'paused' : job.state;
  return badge(state, TONES[state]);
}
/** @type {(job: Job) => Child[]} */
export const stateBadges = (job) => [stateBadge(job), job.retry && badge('retry', 'warn')];
/** @type {(error: string) => string} */
export const errorLine = (error) => short(visible(error.trim().split(/\r?\n/)[0]), 120);

/** @type {(text: string) => string} */
const inLine = (text) => visible(text.replace(/[\t\r\n]+/g, ' '));

/** The column of kinds, if any row has one. @type {<T extends Pick<Job, 'queue' | 'kind'>>(rows: T[]) => Column<T>[]} */
export const kindColumn = (rows) => (rows.some((row) => row.kind)
  ? [{ name: 'Kind', kind: 'wide', cell: (row) => (row.kind ? kindLink(row.queue, row.kind) : '–') }]
  : []);

/** The column of the times at which jobs may start, if any has one. @type {(jobs: Job[], now: string) => Column<Job>[]} */
const dueColumn = (jobs, now) => (jobs.some((job) => job.next_at) ? [{ name: 'Due', cell: (job) => (job.next_at ? `in ${between(now, job.next_at)}` : '–') }] : []);

/** @type {(job: Job) => string} */
function runTime({ ended_at: ended, attempts }) {
  const last = attempts.at(-1);
  if (!ended || !last?.started_at || !last.ended_at) return '–';
  const milliseconds = Math.max(Date.parse(last.ended_at) - Date.parse(last.started_at), 0);
  return milliseconds < 1000 ? `${milliseconds} ms` : duration(last.started_at, last.ended_at);
}

/** The columns of the jobs' ends and of their last attempts' durations, if any has ended. @type {(jobs: Job[], now: string, ranking: Column<Job>['ranking']) => Column<Job>[]} */
const endColumns = (jobs, now, ranking) => (jobs.some((job) => job.ended_at)
  ? [{ name: 'Ended', kind: 'minor', cell: (job) => (job.ended_at ? `${between(job.ended_at, now)} ago` : '–') }, { name: 'Ran', cell: runTime, ranking }]
  : []);

/** The column of the text around the match, in the results of a search in payloads. @type {(jobs: Job[]) => Column<Job>[]} */
const matchColumn = (jobs) => (jobs.some((job) => job.match)
  ? [{ name: 'Match', kind: 'wide.match', cell: ({ match }) => match && h('code', {}, inLine(match.before), h('mark', {}, inLine(match.text)), inLine(match.after)) }]
  : []);

/** A phone shows the queue only if the jobs can be `ofAnyQueue`. @type {(jobs: Job[], now: string, options?: { id?: string, ofAnyQueue?: boolean, ranking?: Column<Job>['ranking'] }) => HTMLElement} */
export const jobTable = (jobs, now, { id = 'jobs', ofAnyQueue, ranking } = {}) => table(id, jobs, [
  { name: 'Job', kind: 'name', cell: jobLink },
  ...matchColumn(jobs),
  ...kindColumn(jobs),
  { name: 'State', cell: stateBadges },
  { name: 'Queue', kind: ofAnyQueue ? '' : 'minor', cell: (job) => queueLink(job.queue) },
  { name: 'Tenant', kind: 'tenant', cell: (job) => tenantLink(job.queue, job.key) },
  { name: 'Published', cell: (job) => (job.enqueued_at ? `${between(job.enqueued_at, now)} ago` : '–') },
  ...dueColumn(jobs, now),
  ...endColumns(jobs, now, ranking),
  { name: 'Attempts', kind: 'minor', cell: (job) => String(job.attempt) },
  { name: 'Last error', kind: 'wide', cell: (job) => errorLine(job.attempts.findLast((attempt) => attempt.error)?.error ?? job.retry_error ?? '') },
], (job) => ({ 'data-row': `${job.queue} ${job.seq ?? job.delayed}` }));

/** The first page of each unfinished state. @type {(query: Record<string, string>, now: string) => Child[]} */
function unfinished(query, now) {
  const answers = UNFINISHED.map((state) => ({ state, ...findJobs({ ...query, state }) }));
  const error = answers.find((answer) => answer.error)?.error;
  // A job that has moved on between two answers is in both.
  const jobs = [...new Map(answers.flatMap(({ value }) => value?.jobs ?? []).map((job) => [job.delayed ?? job.seq, job])).values()];
  const complete = answers.every(({ value }) => value);
  const longer = answers.filter(({ value }) => value?.next);
  return [
    error && notice(error, 'bad'),
    jobs.length > 0 ? jobTable(jobs, now) : !error && empty(complete ? 'No job is running or waiting.' : 'Looking…'),
    pager(...longer.map(({ state, value }) => nextPage(hereWith({ state, after: value?.next ?? '' }), longer.length > 1 ? `More ${state} jobs` : undefined))),
  ];
}

/** The address of the same list in its other order. @type {(query: Record<string, string>) => string} */
const otherOrder = ({ state, slowest }) => hereWith({ state, slowest: slowest ? '' : SLOWEST_SHOWN, after: '' });

/** One page of one state, or of all. @type {(query: Record<string, string>, now: string) => Child[]} */
function onePage(query, now) {
  const { value: page, error } = findJobs(query, query.slowest ? FRESH.rare : FRESH.list); // the agent reads the whole period for the slowest
  const ranking = { active: Boolean(query.slowest), toggle: () => go(otherOrder(query)) };
  return [
    query.slowest && h('p.hint', {}, `The ended jobs that ran longest in the whole period, at most ${visible(query.slowest)}.`),
    error ? notice(error, 'bad') : !page && empty('Looking…'),
    page && (page.jobs.length ? jobTable(page.jobs, now, { ranking }) : empty(page.note ? `No jobs; ${page.note}.` : 'No jobs.')),
    page?.note && page.jobs.length > 0 && h('p.hint', {}, `Note: ${page.note}.`),
    pager(
      query.after && h('a', { href: hereWith({ after: '' }) }, 'First page'),
      page?.next && nextPage(hereWith({ state: query.state, after: page.next }))),
  ];
}

/** Says that a list has only a framework's retries, or leads from the retrying jobs to them. @type {(queue: Queue, query: Record<string, string>) => Child} */
function retriesHint(queue, { retries, state }) {
  if (retries === 'true') return h('p.hint', {}, "Only a framework's retries. ", h('a', { href: hereWith({ retries: '', after: '' }) }, 'Show all jobs'));
  return state === 'retrying' && delayedRetries(queue) > 0 && h('p.hint', {}, "A framework's retries are delayed jobs. ",
    h('a', { href: hereWith({ state: 'delayed', retries: 'true', after: '' }) }, 'Show those retries'));
}

/** @type {(state: string) => boolean} */
const listsEnded = (state) => state !== '' && !UNFINISHED.includes(state);

/** A list opens on the unfinished jobs, but that of an id on all. @type {(queue: Queue, query: Record<string, string>, now: string) => HTMLElement} */
export function jobList(queue, query, now) {
  const shown = query.state || (query.id || query.after || query.since || query.until || query.slowest ? 'all' : '');
  const states = [...(query.id ? [] : ['']), 'all', ...Object.keys(TONES)];
  const asked = { ...query, queue: queue.name };
  return card('Jobs', query.id ? `With the id ${visible(query.id)}.` : '',
    query.kind && h('p.hint', {}, 'Of the kind ', h('bdi', {}, visible(query.kind)), '. ', h('a', { href: hereWith({ kind: '', after: '' }) }, 'Show all kinds')),
    retriesHint(queue, query),
    h('nav.chips', { 'aria-label': 'State' }, ...states.map((state) => (
      tab(hereWith({ state, after: '', ...(!listsEnded(state) && { since: '', until: '', slowest: '' }) }), state || 'unfinished', state === shown)))),
    listsEnded(shown) && h('nav.chips', { 'aria-label': 'Period and order' },
      ...periodChoices(asked), tab(otherOrder({ ...query, state: shown }), 'longest first', Boolean(query.slowest))),
    ...(shown ? onePage({ ...asked, state: shown }, now) : unfinished(asked, now)));
}
