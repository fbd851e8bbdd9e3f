// Lists of jobs. The state and the page are part of the address.
/** @import { Job, Queue } from '../types.js' */
import { findJobs } from '../data.js';
import { h } from '../dom.js';
import { hereWith, jobLink, queueLink, tenantLink } from '../links.js';
import { badge, between, card, empty, notice, tab } from '../parts.js';
import { table } from '../table.js';
import { short, visible } from '../words.js';

/** The states of a job, with their colours. @type {Record<string, string>} */
export const TONES = {
  delayed: '', waiting: '', running: 'busy', retrying: 'warn', done: 'good', dead: 'bad', cancelled: '', expired: '', evicted: '', purged: '', replaced: '',
};

/** @type {(job: Job) => HTMLElement} */
export const stateBadge = (job) => badge(job.state, TONES[job.state]);
/** @type {(error: string) => string} */
export const errorLine = (error) => short(visible(error.trim().split(/\r?\n/)[0]), 120);

/** @type {(jobs: Job[], now: string) => HTMLElement} */
export const jobTable = (jobs, now) => table('jobs', jobs, [
  { name: 'Job', kind: 'name', cell: jobLink },
  { name: 'State', cell: stateBadge },
  { name: 'Queue', kind: 'minor', cell: (job) => queueLink(job.queue) },
  { name: 'Tenant', cell: (job) => tenantLink(job.queue, job.key) },
  { name: 'Published', cell: (job) => (job.enqueued_at ? `${between(job.enqueued_at, now)} ago` : '–') },
  { name: 'Attempts', kind: 'minor', cell: (job) => String(job.attempt) },
  { name: 'Last error', kind: 'wide', cell: (job) => errorLine(job.attempts.findLast((attempt) => attempt.error)?.error ?? '') },
], (job) => ({ 'data-row': `${job.queue} ${job.seq ?? job.delayed}` }));

/** @type {(queue: Queue, query: Record<string, string>, now: string) => HTMLElement} */
export function jobList(queue, query, now) {
  const { value: page, error } = findJobs({ ...query, queue: queue.name });
  const filters = ['', ...Object.keys(TONES)].map((state) => tab(hereWith({ state, after: '' }), state || 'all', state === (query.state ?? '')));
  return card('Jobs', query.id ? `With the id ${visible(query.id)}.` : '',
    h('nav.chips', { 'aria-label': 'State' }, ...filters),
    error ? notice(error, 'bad') : !page && empty('Looking…'),
    page && (page.jobs.length ? jobTable(page.jobs, now) : empty(page.note ? `No jobs; ${page.note}.` : 'No jobs.')),
    h('nav.chips', { 'aria-label': 'Pages' },
      query.after && h('a', { href: hereWith({ after: '' }) }, 'First page'),
      page?.next && h('a', { href: hereWith({ after: page.next }), rel: 'next' }, 'Next page')));
}
