// The kinds of job in a queue: which one fails, or takes the workers?
/** @import { Child, Kind, Queue, Work } from '../types.js' */
import { changeKind } from '../acts.js';
import { kindLink } from '../links.js';
import { badge, button, card, failureRate, runningTime } from '../parts.js';
import { figure, table } from '../table.js';
import { count, percent } from '../words.js';

const OTHER = '(other)'; // the row that all kinds after the first 200 share

/** @type {(kind: Kind) => Work} */
const work = (kind) => ({ time_share: kind.share, cost_share: 0, measured: kind.ended > 0, failure_rate: kind.failure_rate, run_seconds: kind.mean_seconds });

/** The rows are in the order of their names, so that their buttons stay in place. @type {(queue: Queue) => Child} */
export function kindTable(queue) {
  const kinds = [...queue.kinds ?? []].sort((a, b) => a.kind.localeCompare(b.kind));
  const total = queue.kinds_total ?? 0;
  const hint = total > kinds.length ? `The busiest and the most failing of ${count(total)} kinds. "fairlead queues ${queue.name}" lists them all.` : '';
  return kinds.length > 0 && card('Kinds', hint, table('kinds', kinds, [
    { name: 'Kind', kind: 'name', sort: (k) => k.kind, cell: (k) => [k.kind === OTHER ? OTHER : kindLink(queue.name, k.kind), k.paused && badge('paused', 'bad')] },
    figure('Running', (k) => k.running, count),
    figure('Started', (k) => k.started, count, 'minor'),
    figure('Worker time', (k) => k.share, percent),
    { name: 'Failed', kind: 'num', sort: (k) => k.failure_rate, cell: (k) => failureRate(work(k)) },
    { name: 'Ran', kind: 'num', sort: (k) => k.mean_seconds, cell: (k) => runningTime(work(k)) },
    { name: 'Act', kind: 'act', cell: (k) => k.kind !== OTHER && button(k.paused ? 'Resume…' : 'Pause…', () => changeKind(queue, k), 'act', 'pause') },
  ], (k) => ({ 'data-row': k.kind })));
}
