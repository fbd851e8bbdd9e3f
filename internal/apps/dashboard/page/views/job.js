// One job: what happened to it, and why does it still wait?
/** @import { Child, Job, JobPage, Overview, Queue, View } from '../types.js' */
import { call, NoAnswer, Refusal, retryOne } from '../acts.js';
import { findJobs, findKeptPayload, FRESH } from '../data.js';
import { isOpen, open, Panel } from '../dialog.js';
import { h } from '../dom.js';
import { go, jobName, jobURL, kindLink, queueLink, queueURL, tenantLink } from '../links.js';
import { block, button, card, empty, facts, heading, isOperator, isViewer, levelName, notice } from '../parts.js';
import { openDead, payloadContent } from '../payloads.js';
import { count, keyName, visible } from '../words.js';
import { jobTable, stateBadges, TONES } from './jobs.js';
import { estimatedPlace, estimatedStart, hasEnded, loggedSteps, storedSteps, summary, timeline } from './story.js';

const JOBS_PER_PAGE = 25; // as in the list that led to the job
const MOST_PAGES = 25; // in which a delayed job is looked for
const STEP_TIMES = 'A step is shown at its end, and a sleep at its start.'; // a sleep is stored when it begins

/** The actions that are under way, by their titles. A second click on one does nothing. @type {Set<string>} */
const acting = new Set();

/** A button that acts without a dialog. A notice shows its state. @type {(label: string, job: Job, act: (job: Job, panel: Panel) => Promise<void>, classes: string) => HTMLElement} */
const action = (label, job, act, classes) => button(label, async () => {
  const title = `${label.replace('…', '')}: job ${jobName(job)} of ${job.queue}`;
  const name = `${title} ${job.seq ?? job.delayed}`;
  if (acting.has(name)) return;
  acting.add(name);
  await new Panel({ title }).run((_, panel) => act(job, panel));
  acting.delete(name);
}, classes);

/** A retried dead letter is a new job, so the page follows it, unless the user has moved on. @type {(job: Job, restart: boolean) => Promise<void>} */
async function putBack({ queue, seq }, restart) {
  const page = location.href;
  const next = await retryOne(queue, seq, restart);
  if (location.href === page) go(next ? jobURL(queue, next) : `${queueURL(queue)}/jobs`);
}

/** Offers a restart if the job has lost its steps. @type {(job: Job, panel: Panel) => Promise<void>} */
const retry = (job, panel) => putBack(job, false).catch((error) => {
  if (!(error instanceof Refusal && error.needsRestart)) throw error;
  panel.offer('Restart from the beginning', () => putBack(job, true).then(() => 'It is back in the queue.'));
  if (isOperator() && !isOpen()) panel.show();
  throw new Error('Its steps were deleted to make room, so they would run again.');
});

/**
 * Copies a job. A token marks the copy. The tab keeps that token until it learns the outcome, so a second try finds the first copy.
 * @type {(job: Job) => Promise<{ seq: number, duplicate?: boolean }>}
 */
async function copyOnce({ queue, seq, enqueued_at: published }) {
  const name = `rerun ${queue} ${seq} ${published}`;
  const earlier = sessionStorage.getItem(name);
  const token = earlier ?? crypto.getRandomValues(new BigUint64Array(1))[0].toString(36);
  sessionStorage.setItem(name, token);
  const copy = await call('POST', `${queue}/rerun`, { seq, token, resume: earlier !== null }).catch((error) => {
    throw error instanceof NoAnswer ? new Error(`${error.message} Try again: that makes no second copy.`) : error;
  });
  sessionStorage.removeItem(name);
  return copy;
}

/** @type {(job: Job, isCelery?: boolean) => unknown} */
const rerun = (job, isCelery) => open({
  title: `Run job ${jobName(job)} again`,
  facts: {
    tenant: keyName(job.key),
    effect: `A copy with the same id and payload runs from the start.${isCelery ? ' The copy of a Celery task continues its chain, and overwrites its result.' : ''}`,
  },
  choices: [['Run again', async (_, panel) => {
    const copy = await copyOnce(job);
    if (panel.shown) go(jobURL(job.queue, copy.seq));
    return `${copy.duplicate ? 'The earlier try had worked. ' : ''}Its copy is job ${copy.seq}.`;
  }]],
});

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
  for (let pages = 0; pages < MOST_PAGES; pages++) { // large payloads can make the pages shorter
    /** @type {JobPage} */
    const page = await call('GET', `${queue}/jobs?${query}`);
    const found = page.jobs.find((job) => job.delayed === delayed);
    if (found || !page.next) return found;
    query.set('after', page.next);
  }
  return undefined;
}

/** @type {(job: Job) => Promise<void>} */
function showPayload(job) {
  const title = `Payload of job ${jobName(job)}`;
  return open({ title }).load(async () => {
    const found = await withPayload(job);
    if (found && ('data' in found || 'data_base64' in found)) return payloadContent(title, found);
    return { title, says: found?.payload_note ? `There is none to show: ${found.payload_note}.` : 'The job has just ended or moved, so its payload was not found.' };
  });
}

/** Both need a payload that the history keeps. @type {(job: Job, payload: HTMLElement) => Child[]} */
function doneActions(job, payload) {
  if (!isOperator()) return [h('span.hint', {}, 'To see its payload or run it again, ', ...howToAct())];
  const { value: kept, error } = findKeptPayload(job.queue, job.seq ?? 0);
  if (!kept) return [error && h('span.hint', {}, error)];
  if (kept.missing) return [h('span.hint', {}, `It cannot run again: ${kept.missing}.`)];
  return [payload, button('Run again…', () => rerun(job, kept.celery))];
}

/** @type {(queue: Queue, job: Job, page: JobPage) => Child[]} */
function actions(queue, job, page) {
  if (page.letter_gone) return [h('span.hint', {}, 'Its dead letter was retried, removed or not kept.')];
  const hint = h('span.hint.look-only', {}, `To ${hasEnded(job) ? 'retry' : 'cancel'} it, `, ...howToAct());
  const payload = button('Payload…', () => showPayload(job));
  if (!hasEnded(job)) return [hint, payload, canWake(job) && action('Run now', job, wake, 'act.primary'), action('Cancel…', job, cancel, 'act.danger')];
  if (job.state === 'done') return doneActions(job, payload);
  if (job.state !== 'dead' && !job.reason) return [h('span.hint', {}, `It cannot run again, because ${job.state} jobs keep no payload. The app has to publish it again.`)];
  return [hint, button('Payload…', () => openDead(queue, job.seq ?? 0)), action('Retry', job, retry, 'act.primary')];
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

/** Returns the page that has the job. A delayed job can be on a later page of its list. @type {(query: Record<string, string>) => ReturnType<typeof findJobs>} */
function pageWith(query) {
  let answer = findJobs(query, FRESH.live);
  for (let pages = 1; pages < MOST_PAGES && answer.value?.next && !answer.value.jobs.some((job) => job.delayed === query.handle); pages++) {
    answer = findJobs({ ...query, after: answer.value.next });
  }
  return answer;
}

/** The query has a seq, or the handle of a delayed job and its list. @type {(overview: Overview, queue: Queue, query: Record<string, string>) => View} */
export function jobView({ at }, queue, query) {
  const { value: page, error } = pageWith({ ...query, queue: queue.name });
  const job = page?.jobs.find((one) => query.seq || one.delayed === query.handle);
  if (!page || !job) {
    const title = query.seq ? `#${query.seq}` : 'Delayed job';
    const notDelayed = page?.next
      ? 'This job has no id, and too many delayed jobs come before it to look it up here. The command "fairlead jobs" lists all.'
      : 'This job is no longer delayed: it has entered its queue, or was cancelled.';
    const gone = query.seq ? `This job has ended or never existed: ${page?.note}.` : notDelayed;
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
      heading([queueLink(queue.name), tenantLink(queue.name, job.key)], jobName(job), stateBadges(job), actions(queue, job, page)),
      error && notice(error, 'bad'),
      h(`p.verdict.${job.paused ? '' : TONES[job.state] ?? ''}`, {}, summary(job, queue, at), holderLink(job)),
      h('div.pair.uneven', {}, h('div', {}, card('Timeline', '', timeline(job, at)), ...results(job, page)), card('Details', '', details)),
      namesakes(job, at),
    ],
  };
}
