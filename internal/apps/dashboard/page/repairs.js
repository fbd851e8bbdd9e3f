// Retries and deletes many dead letters. Each dialog says how many it will act on, and waits for a second click.
/** @import { DeadGroup, DeadSummary } from './types.js' */
import { call, open, retryAll, tell } from './acts.js';
import { forget } from './data.js';
import { redraw } from './dom.js';
import { count, plural, visible } from './words.js';

/** @typedef {'Retry' | 'Delete'} Verb */

const PURGE_PAGE = '1000';
const EFFECTS = { Retry: 'They go back into the queue as new jobs.', Delete: 'They are deleted permanently.' };

/** Reads the dead letters again. @type {() => void} */
export function refresh() {
  forget();
  redraw();
}

/** @type {(error: unknown) => string} */
const messageOf = (error) => (error instanceof Error ? error.message : String(error));

/** @type {(verb: Verb, n: number, facts: Record<string, string>, act: () => Promise<string>) => void} */
function confirmRepair(verb, n, facts, act) {
  const label = `${verb} ${plural(n, 'dead letter')}`;
  open(`${label}?`, { ...facts, effect: EFFECTS[verb] }, '', [[label, () => act().finally(refresh)]]);
}

/** Runs deletes that report their progress, and says how far they came. @type {(run: (deleted: (n: number) => void) => Promise<void>) => Promise<string>} */
async function deleting(run) {
  let total = 0;
  const problem = await run((n) => { total += n; }).then(() => '', (error) => ` Not all: ${messageOf(error)}`);
  return `${plural(total, 'dead letter')} deleted.${problem}`;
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

/**
 * Counts a group again, and offers to act on it. The action is limited to the filters and the period that were counted, so it spares jobs that die later.
 * @type {(verb: Verb, queue: string, filters: Record<string, string>) => Promise<void>}
 */
export async function repairGroup(verb, queue, filters) {
  const title = `Dead letters of ${queue}`;
  tell(title, 'Counting…');
  /** @type {DeadSummary} */
  let summary;
  try {
    summary = await call('GET', `${queue}/dead/summary?${new URLSearchParams(filters)}`);
  } catch (error) {
    tell(title, messageOf(error));
    return;
  }
  const [group] = summary.groups;
  if (!group) {
    tell(title, 'This group has no dead letters any more.');
    refresh();
    return;
  }
  const counted = { ...filters, group: group.id, since: group.first_at, until: group.last_at };
  const facts = {
    queue, error: groupError(group), ...(filters.error && { containing: visible(filters.error) }), kind: group.kind || '–',
    tenants: count(group.tenants), first: new Date(group.first_at).toLocaleString(), last: new Date(group.last_at).toLocaleString(),
  };
  confirmRepair(verb, group.count, facts, () => (verb === 'Retry' ? retryAll(queue, counted) : purgeAll(queue, counted)));
}

/** @type {(queue: string, seqs: number[]) => Promise<string>} */
async function retrySome(queue, seqs) {
  const { retried, failed } = await call('POST', `${queue}/dead/retry`, { seqs });
  return `${plural(retried, 'job')} put back.${failed.length ? ` Not all: ${failed[0].error.message}` : ''}`;
}

/** One that cannot be deleted does not keep the others. @type {(queue: string, seqs: number[]) => Promise<string>} */
const deleteSome = (queue, seqs) => deleting(async (deleted) => {
  const results = await Promise.allSettled(seqs.map((seq) => call('DELETE', `${queue}/dead/${seq}`).then(() => deleted(1))));
  const failure = results.find((result) => result.status === 'rejected');
  if (failure) throw failure.reason;
});

/** @type {(verb: Verb, queue: string, seqs: number[]) => void} */
export const repairSelection = (verb, queue, seqs) => confirmRepair(verb, seqs.length, { queue }, () => (verb === 'Retry' ? retrySome : deleteSome)(queue, seqs));
