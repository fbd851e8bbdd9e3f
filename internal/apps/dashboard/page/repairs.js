// Retries and deletes many dead letters. Each dialog says how many it will act on, and waits for a second click.
/** @import { Content, DeadGroup, DeadSummary } from './types.js' */
/** @import { Panel } from './dialog.js' */
import { call, NoAnswer, Refusal, STEPS_DELETED } from './acts.js';
import { expire } from './data.js';
import { messageOf, open } from './dialog.js';
import { localTime } from './times.js';
import { count, keyName, plural, visible } from './words.js';

/** @typedef {'Retry' | 'Delete'} Verb */

const PURGE_PAGE = '1000';
const RETRY_PAGE = 500;
const MOST_GROUPS = '1000';
const TENANTS_NAMED = 3;
const LETTERS_NAMED = 10;
const GONE = 'These dead letters are gone already.';
const EFFECTS = { Retry: 'They go back into the queue as new jobs.', Delete: 'They are deleted permanently.' };

/** @type {(verb: Verb, n: number, facts: Record<string, string>, act: (panel: Panel) => Promise<string>) => Content} */
function question(verb, n, facts, act) {
  const label = `${verb} ${plural(n, 'dead letter')}`;
  return { title: `${label}?`, facts: { ...facts, effect: EFFECTS[verb] }, choices: [[label, (_, panel) => act(panel)]] };
}

/** @typedef {{ seq?: number, error: { code?: string, message: string } }} Failure */

/**
 * Returns what an action has done, or throws what went wrong. After a lost answer, any count would be a guess.
 * @type {(n: number, done: string, problems: unknown[]) => string}
 */
function outcome(n, done, problems) {
  const lost = problems.find((problem) => problem instanceof NoAnswer);
  if (lost) throw lost;
  if (problems.length) throw new Error(`${n ? `${done} Not all: ` : ''}${problems.map(messageOf).join(' ')}`);
  return n ? done : GONE; // a browser sends a request again if its connection breaks, so that can be the first one's work
}

/**
 * Sends retries, and says how far they came. It names the letters that have lost their steps, and offers to restart them.
 * @type {(panel: Panel, queue: string, run: (retry: (body: object) => Promise<any>) => Promise<void>) => Promise<string>}
 */
async function retrying(panel, queue, run) {
  let retried = 0;
  /** @type {Failure[]} */
  const failed = [];
  const problems = await run(async (body) => {
    const done = await call('POST', `${queue}/dead/retry`, body).catch((error) => {
      if (error instanceof Refusal && error.needsRestart) return JSON.parse(error.reply); // if all letters fail alike, the refusal lists them
      throw error;
    });
    retried += done.retried;
    failed.push(...done.failed);
    panel.say(`${count(retried)} put back so far…`);
    return done;
  }).then(() => failed.filter(({ error }) => error.code !== STEPS_DELETED).slice(-1).map(({ error }) => error.message), (error) => [error]);
  const seqs = failed.filter(({ error }) => error.code === STEPS_DELETED).map(({ seq }) => Number(seq));
  if (seqs.length && !(problems[0] instanceof NoAnswer)) {
    panel.offer(`Restart ${plural(seqs.length, 'job')} from the beginning`, () => retrySome(panel, queue, seqs, true));
    const named = seqs.slice(0, LETTERS_NAMED).join(', ') + (seqs.length > LETTERS_NAMED ? ` and ${count(seqs.length - LETTERS_NAMED)} more` : '');
    problems.unshift(`Skipped, because their steps were deleted to make room and would run again: ${named}.`);
  }
  return outcome(retried, `${plural(retried, 'job')} put back.`, problems);
}

/** Puts back all dead letters that match, in pieces that each take a moment. @type {(panel: Panel, queue: string, filters: Record<string, string>) => Promise<string>} */
const retryAll = (panel, queue, filters) => retrying(panel, queue, async (retry) => {
  for (let next = {}; next;) {
    const done = await retry({ all: true, max: RETRY_PAGE, ...filters, ...next });
    next = done.next && { from: done.next, until: done.until, failed_until: done.failed_until };
  }
});

/** Runs deletes that report their progress, and says how far they came. @type {(run: (deleted: (n: number) => void) => Promise<void>) => Promise<string>} */
async function deleting(run) {
  let total = 0;
  const problems = await run((n) => { total += n; }).then(() => [], (error) => [error]);
  return outcome(total, `${plural(total, 'dead letter')} deleted.`, problems);
}

/** @type {(queue: string, filters: Record<string, string>) => Promise<string>} */
const purgeAll = (queue, filters) => deleting(async (deleted) => {
  const query = new URLSearchParams({ ...filters, max: PURGE_PAGE });
  do {
    const page = await call('POST', `${queue}/dead/purge?${query}`);
    deleted(page.purged);
    query.set('after', page.next ?? '');
  } while (query.get('after'));
});

/** @type {(group: DeadGroup) => string} */
export const groupError = (group) => visible(group.pattern ?? group.error) || '(no error)';

/** @type {(queue: string, filters: Record<string, string>) => Promise<DeadSummary>} */
const summarize = (queue, filters) => call('GET', `${queue}/dead/summary?${new URLSearchParams({ ...filters, max: MOST_GROUPS })}`);

/** @type {(title: string) => Content} */
function nothingLeft(title) {
  expire();
  return { title, says: GONE };
}

/**
 * Counts a group again, and offers to act on it. The action is limited to the filters and the period that were counted, so it spares jobs that die later.
 * @type {(verb: Verb, queue: string, filters: Record<string, string>) => Promise<void>}
 */
export function repairGroup(verb, queue, filters) {
  const title = `Dead letters of ${queue}`;
  return open({ title }).load(async () => {
    const [group] = (await summarize(queue, filters)).groups;
    if (!group) return nothingLeft(title);
    const counted = { ...filters, group: group.id, since: group.first_at, until: group.last_at };
    const facts = {
      queue, error: groupError(group), ...(filters.error && { containing: visible(filters.error) }), kind: group.kind || '–',
      tenants: count(group.tenants), first: localTime(group.first_at), last: localTime(group.last_at),
    };
    return question(verb, group.count, facts, (panel) => (verb === 'Retry' ? retryAll(panel, queue, counted) : purgeAll(queue, counted)));
  }, 'Counting…');
}

/** @type {(summary: DeadSummary) => string} */
function tenantsOf({ groups, groups_total: total }) {
  const keys = [...new Set(groups.flatMap((group) => group.keys))].sort();
  const more = keys.length > TENANTS_NAMED || groups.some((group) => group.tenants > group.keys.length);
  return keys.slice(0, TENANTS_NAMED).map(keyName).join(', ') + (more ? ' and more' : '') + (!more && total > groups.length ? ', and maybe more' : '');
}

/**
 * Counts the dead letters of a tenant or of a reason, and offers to retry those that it has counted.
 * @type {(panel: Panel, queue: string, filter: { key: string } | { reason: string }) => Promise<void>}
 */
export const askToRetryAll = (panel, queue, filter) => panel.load(async () => {
  let summary = await summarize(queue, filter);
  if (!summary.matched) return nothingLeft(panel.title);
  const latest = Math.max(...summary.groups.map((group) => Date.parse(group.last_at)));
  const isCut = summary.groups_total > summary.groups.length; // the latest death may be in a group that is not listed
  const counted = { ...filter, until: new Date(isCut ? Math.max(latest + 1, Date.now()) : latest + 1).toISOString() };
  if (isCut) summary = await summarize(queue, counted);
  const facts = { queue, ...('reason' in filter ? { reason: filter.reason.replace('_', ' '), tenants: tenantsOf(summary) } : { tenant: keyName(filter.key) }) };
  return question('Retry', summary.matched, facts, () => retryAll(panel, queue, counted));
}, 'Counting…');

/** @type {(panel: Panel, queue: string, seqs: number[], restart?: boolean) => Promise<string>} */
const retrySome = (panel, queue, seqs, restart = false) => retrying(panel, queue, async (retry) => {
  for (let from = 0; from < seqs.length; from += RETRY_PAGE) await retry({ seqs: seqs.slice(from, from + RETRY_PAGE), restart });
});

/** One that cannot be deleted does not keep the others. @type {(queue: string, seqs: number[]) => Promise<string>} */
const deleteSome = (queue, seqs) => deleting(async (deleted) => {
  const results = await Promise.allSettled(seqs.map((seq) => call('DELETE', `${queue}/dead/${seq}`).then(() => deleted(1))));
  const errors = results.flatMap((result) => (result.status === 'rejected' ? [result.reason] : []));
  if (errors.length) throw errors.find((error) => error instanceof NoAnswer) ?? errors[0];
});

/** @type {(verb: Verb, queue: string, seqs: number[]) => Panel} */
export const repairSelection = (verb, queue, seqs) => open(question(verb, seqs.length, { queue }, (panel) => (verb === 'Retry' ? retrySome(panel, queue, seqs) : deleteSome(queue, seqs))));
