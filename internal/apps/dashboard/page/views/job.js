// One job: what happened to it, and why does it still wait?
/** @import { Child, Job, JobPage, Overview, Queue, View } from '../types.js' */
import { call, open, openDead, openPayload, retryOne, tell } from '../acts.js';
import { findJobs, FRESH } from '../data.js';
import { h, redraw } from '../dom.js';
import { go, jobName, jobURL, kindLink, queueLink, queueURL, tenantLink } from '../links.js';
import { block, button, card, empty, facts, heading, isViewer, levelName, notice } from '../parts.js';
import { count, keyName, visible } from '../words.js';
import { jobTable, stateBadges, TONES } from './jobs.js';
import { estimatedPlace, estimatedStart, hasEnded, loggedSteps, storedSteps, summary, timeline } from './story.js';

const JOBS_PER_PAGE = 25; // as in the list that led to the job
const STEP_TIMES = 'A step is shown at its end, and a sleep at its start.'; // a sleep is stored when it begins

let acting = false; // a second click does nothing

/** @type {(label: string, act: () => Promise<void>, classes: string) => HTMLElement} */
const action = (label, act, classes) => button(label, async () => {
  if (acting) return;
  acting = true;
  await act().catch((error) => tell('That did not work', error.message));
  acting = false;
  redraw();
}, classes);

/** A retried dead letter is a new job, so the page follows it. @type {(job: Job) => Promise<void>} */
async function retry({ queue, seq }) {
  const next = await retryOne(queue, seq);
  go(next ? jobURL(queue, next) : `${queueURL(queue)}/jobs`);
}

/** The dialog removes its button at the first click, so a double click makes one copy. @type {(job: Job) => void} */
const rerun = (job) => open(`Run job ${jobName(job)} again`, {
  tenant: keyName(job.key),
  effect: 'A copy with the same id and payload runs from the start. The copy of a Celery task continues its chain, and overwrites its result.',
}, '', [['Run again', async () => {
  const copy = await call('POST', `${job.queue}/rerun`, { seq: job.seq });
  go(jobURL(job.queue, copy.seq));
  return `Its copy is job ${copy.seq}.`;
}]]);

/** @type {(job: Job) => Promise<void>} */
async function cancel(job) {
  if (!confirm(`Cancel job ${jobName(job)} of ${keyName(job.key)}? This cannot be undone.`)) return;
  if (!job.seq) {
    await call('DELETE', `${job.queue}/delayed/${encodeURIComponent(job.delayed ?? '')}`);
    return;
  }
  const done = await call('POST', `${job.queue}/jobs/cancel`, { seq: job.seq });
  if (done.waiting + done.running === 0) throw new Error('The job had already ended.');
}

/** @type {() => Child[]} */
const howToAct = () => (isViewer() ? ['ask an operator.'] : ['open the link that ', h('code', {}, 'fairlead dashboard'), ' prints.']);

/** A job that has paused between its steps is not in a backoff or a snooze. @type {(job: Job) => boolean} */
const canWake = (job) => (job.state === 'retrying' && !job.paused) || Boolean(job.state === 'delayed' && job.retry && job.id);

/** @type {(job: Job) => Promise<void>} */
async function wake({ queue, seq, id, key }) {
  const done = await call('POST', `${queue}/wake`, seq ? { seq } : { id, key: key ?? '' });
  if (done.woken === 0) throw new Error(done.note);
}

/** A delayed job has no sequence, so it is looked up in the list that the page's address names. @type {(job: Job) => Promise<Job | undefined>} */
async function withPayload({ queue, seq, delayed }) {
  if (seq) return call('GET', `${queue}/jobs/${seq}?payload=true`);
  const query = new URLSearchParams(location.search);
  query.delete('handle');
  if (query.get('state') === 'all') query.delete('state');
  query.set('payload', 'true');
  query.set('max', String(JOBS_PER_PAGE));
  for (let pages = 0; pages < JOBS_PER_PAGE; pages++) { // large payloads can make the pages shorter
    /** @type {JobPage} */
    const page = await call('GET', `${queue}/jobs?${query}`);
    const found = page.jobs.find((job) => job.delayed === delayed);
    if (found || !page.next) return found;
    query.set('after', page.next);
  }
  return undefined;
}

/** @type {(job: Job) => Promise<void>} */
async function showPayload(job) {
  const found = await withPayload(job);
  if (!found || !('data' in found || 'data_base64' in found)) {
    tell(`Payload of job ${jobName(job)}`, found?.payload_note ? `There is none to show: ${found.payload_note}.` : 'The job has just ended or moved, so its payload was not found.');
    return;
  }
  openPayload(jobName(job), found);
}

/** @type {(job: Job, page: JobPage) => Child[]} */
function actions(job, page) {
  if (page.letter_gone) return [h('span.hint', {}, 'Its dead letter was retried, removed or not kept.')];
  const hint = h('span.hint.look-only', {}, `To ${hasEnded(job) ? 'retry' : 'cancel'} it, `, ...howToAct());
  const payload = action('Payload…', () => showPayload(job), 'act');
  if (!hasEnded(job)) return [hint, payload, canWake(job) && action('Run now', () => wake(job), 'act.primary'), action('Cancel…', () => cancel(job), 'act.danger')];
  if (job.state === 'done') return [h('span.hint.look-only', {}, 'To see its payload or run it again, ', ...howToAct()), payload, button('Run again…', () => rerun(job))];
  if (job.state !== 'dead' && !job.reason) return [];
  return [hint, button('Payload…', () => openDead({ queue: job.queue, seq: job.seq })), action('Retry', () => retry(job), 'act.primary')];
}

/** @type {(job: Job, page: JobPage) => Child[]} */
const results = (job, page) => [
  job.steps && card('Steps', `These steps are stored, and do not run again. ${STEP_TIMES}`, storedSteps(job)),
  job.step_log && card('Steps', `${STEP_TIMES}${job.step_log.earlier ? ` The first ${job.step_log.earlier} are not listed.` : ''}`, loggedSteps(job.step_log)),
  job.progress !== undefined && card('Progress', '', block(JSON.stringify(job.progress, null, 2))),
  job.output !== undefined && card('Output', '', block(JSON.stringify(job.output, null, 2))),
  job.output_dropped && card('Output', '', empty("The output was larger than the queue's history.max_output, or its worker could not send it.")),
  Boolean(job.seq) && page.withheld && card(hasEnded(job) ? 'Output' : 'Progress', '',
    h('p.empty', {}, 'Hidden, like payloads. To see it, ', ...howToAct())),
];

/** @type {(job: Job, now: string) => Child} */
function namesakes({ queue, id, key, seq, delayed }, now) {
  const others = id ? findJobs({ queue, id, key }).value?.jobs.filter((job) => (seq ? job.seq !== seq : job.delayed !== delayed)) : [];
  return others && others.length > 0 && card('Other jobs with this id', '', jobTable(others, now));
}

/** @type {(job: Job) => Child} */
const holderLink = ({ queue, held_back: held }) => held?.holder !== undefined && h('span', {}, ' ', h('a', { href: jobURL(queue, held.holder) }, 'Show the holder'));

/** The query has a seq, or the handle of a delayed job and its list. @type {(overview: Overview, queue: Queue, query: Record<string, string>) => View} */
export function jobView({ at }, queue, query) {
  const { value: page, error } = findJobs({ ...query, queue: queue.name }, FRESH.live);
  const job = page?.jobs.find((one) => query.seq || one.delayed === query.handle);
  if (!page || !job) {
    const title = query.seq ? `#${query.seq}` : 'Delayed job';
    const gone = query.seq ? `This job has ended or never existed: ${page?.note}.` : 'This job is no longer delayed: it has entered its queue, or was cancelled.';
    return { title, body: [heading([queueLink(queue.name)], title), error ? notice(error, 'bad') : h('p.verdict', {}, page ? gone : 'Looking…')] };
  }
  if (job.seq && !query.seq) history.replaceState(null, '', jobURL(queue.name, job.seq));
  const details = facts({
    Id: visible(job.id ?? ''),
    Kind: job.kind && kindLink(queue.name, job.kind),
    Lock: job.lock && h('span', {}, h('bdi', {}, visible(job.lock)), job.lock_limit ? ` (limit ${count(job.lock_limit)})` : ''),
    Sequence: job.seq?.toString(),
    Queue: queueLink(queue.name),
    Tenant: tenantLink(queue.name, job.key),
    Level: levelName(queue, job.priority),
    Attempts: String(job.attempt),
    Place: estimatedPlace(job),
    'Expected start': estimatedStart(job, at),
  });
  return {
    title: jobName(job),
    body: [
      heading([queueLink(queue.name), tenantLink(queue.name, job.key)], jobName(job), stateBadges(job), actions(job, page)),
      error && notice(error, 'bad'),
      h(`p.verdict.${job.paused ? '' : TONES[job.state] ?? ''}`, {}, summary(job, queue, at), holderLink(job)),
      h('div.pair.uneven', {}, h('div', {}, card('Timeline', '', timeline(job, at)), ...results(job, page)), card('Details', '', details)),
      namesakes(job, at),
    ],
  };
}
