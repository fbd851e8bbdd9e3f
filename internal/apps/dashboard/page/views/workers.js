// The worker processes of this agent, and the jobs that they are running.
/** @import { Child, Worker } from '../types.js' */
import { findWorkers } from '../data.js';
import { jobLink, queueLink, tenantLink } from '../links.js';
import { badge, card, empty, notice } from '../parts.js';
import { figure, table } from '../table.js';
import { count, short, span, visible } from '../words.js';

const LONGEST_NAME = 64;

/** @type {(worker: Worker) => string} */
function workerName({ host, pid, no_session: noSession }) {
  if (noSession) return '(no session)';
  return `${short(visible(host ?? '(unknown host)'), LONGEST_NAME)}${pid ? `, pid ${pid}` : ''}`;
}

/** @type {(workers: Worker[]) => HTMLElement} */
const workerTable = (workers) => table('workers', workers, [
  { name: 'Worker', kind: 'name', cell: workerName, sort: workerName },
  { name: 'Running', kind: 'num', sort: (w) => w.running, cell: (w) => `${count(w.running)}${w.slots ? ` of ${count(w.slots)}` : ''}` },
  figure('Acks', (w) => w.acks, count),
  figure('Failures', (w) => w.failures, count),
  { name: 'Connected', kind: 'num', cell: (w) => (w.no_session ? '–' : span(w.connected_seconds)) },
]);

/** @type {() => HTMLElement} */
export function workersCard() {
  const { value, error } = findWorkers();
  const list = value && (value.workers.length ? workerTable(value.workers) : empty('No worker is connected to this agent.'));
  return card('Workers', 'The processes that take jobs from this agent. Their counts start when they connect.', error ? notice(error) : list);
}

/** @type {() => Child} */
export function workerJobsCard() {
  const workers = findWorkers().value?.workers ?? [];
  const jobs = workers.flatMap((worker) => worker.jobs.map((job) => ({ ...job, worker: workerName(worker) })));
  const omitted = workers.reduce((sum, worker) => sum + worker.running, 0) - jobs.length;
  return jobs.length > 0 && card('Running jobs', omitted ? `Newer jobs that are not shown: ${count(omitted)}.` : '', table('worker-jobs', jobs, [
    { name: 'Job', kind: 'name', cell: (job) => [jobLink(job), job.revoked && badge(job.revoked, 'warn')] },
    { name: 'Worker', kind: 'wide', cell: (job) => job.worker },
    { name: 'Queue', cell: (job) => queueLink(job.queue) },
    { name: 'Tenant', cell: (job) => tenantLink(job.queue, job.key) },
    { name: 'Kind', kind: 'minor', cell: (job) => short(visible(job.kind ?? ''), LONGEST_NAME) },
    figure('Running for', (job) => job.running_seconds, span),
  ], (job) => ({ 'data-row': `${job.queue} ${job.seq}` })));
}
