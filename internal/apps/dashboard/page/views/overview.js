// The first page: is anything wrong, and in which queue?
/** @import { Overview, Queue, View } from '../types.js' */
import { h } from '../dom.js';
import { jobLink, queueLink, queueURL, tenantLink } from '../links.js';
import {
  between, button, card, delayed, donePerSecond, failureRate, oldest, pausedColumn, queueBadges, retryingColumn,
  runningTime, tiles,
} from '../parts.js';
import { openDead } from '../payloads.js';
import { figure, table } from '../table.js';
import { count, rate, span } from '../words.js';
import { headline } from './diagnosis.js';
import { errorLine, kindColumn } from './jobs.js';

const DEAD_SHOWN = 8;

/** @type {(overview: Overview) => HTMLElement} */
const queueTable = ({ queues, at }) => table('queues', queues, [
  { name: 'Queue', kind: 'name', sort: (q) => q.name, cell: (q) => [queueLink(q.name), ...queueBadges(q, at)] },
  figure('Waiting', (q) => q.waiting, count),
  figure('Running', (q) => q.in_flight, count),
  retryingColumn((q) => q),
  ...pausedColumn(queues),
  figure('Delayed', delayed, count, 'minor'),
  figure('Started/s', (q) => q.delivered_per_second, rate, 'minor'),
  figure('Done/s', donePerSecond, rate),
  { name: 'Failure rate', kind: 'num', sort: (q) => q.work?.failure_rate ?? 0, cell: (q) => failureRate(q.work) },
  { name: 'Running time', kind: 'num.minor', sort: (q) => q.work?.run_seconds ?? 0, cell: (q) => runningTime(q.work) },
  { name: 'Oldest', kind: 'num', sort: (q) => q.oldest_age_seconds, cell: oldest },
  figure('Tenants', (q) => q.tenants_active, count, 'minor'),
  { name: 'Dead', kind: 'num', sort: (q) => q.dead, cell: (q) => (q.dead ? h('a', { href: `${queueURL(q.name)}/dead` }, count(q.dead)) : '0') },
], (q) => ({ 'data-row': q.name }));

/** @type {(overview: Overview) => HTMLElement | false} */
function deadLetters({ queues, at }) {
  const latest = queues.flatMap((q) => (q.latest ?? []).map((letter) => ({ ...letter, owner: q })))
    .sort((a, b) => Date.parse(b.died_at) - Date.parse(a.died_at)).slice(0, DEAD_SHOWN);
  return latest.length > 0 && card('Latest dead letters', 'These jobs will not run again unless you retry them.', table('dead', latest, [
    { name: 'Job', kind: 'name', cell: jobLink },
    ...kindColumn(latest),
    { name: 'Queue', cell: (d) => queueLink(d.queue) },
    { name: 'Tenant', kind: 'tenant', cell: (d) => tenantLink(d.queue, d.key) },
    { name: 'Died', cell: (d) => `${between(d.died_at, at)} ago` },
    { name: 'Last error', kind: 'wide', cell: (d) => errorLine(d.last_error || d.reason.replace('_', ' ')) },
    { name: 'Act', kind: 'act', cell: (d) => button('Open', () => openDead(d.owner, d.seq)) },
  ], (d) => ({ 'data-row': `${d.queue} ${d.seq}` })));
}

/** @type {(overview: Overview) => View} */
export function overviewView(overview) {
  const { queues } = overview;
  /** @type {(value: (queue: Queue) => number) => number} */
  const sum = (value) => queues.reduce((total, queue) => total + value(queue), 0);
  return {
    title: 'Overview',
    body: [
      h('div.heading', {}, h('h1', {}, 'Overview')),
      ...headline(overview),
      tiles({
        Waiting: count(sum((q) => q.waiting)),
        Running: count(sum((q) => q.in_flight)),
        'Started/s': rate(sum((q) => q.delivered_per_second)),
        'Oldest waiting': span(Math.max(-1, ...queues.filter((q) => q.waiting).map((q) => q.oldest_age_seconds))),
        'Noisy tenants': count(sum((q) => q.noisy.tenants)),
        'Dead letters': count(sum((q) => q.dead)),
      }),
      card('Queues', '', queueTable(overview)),
      deadLetters(overview),
    ],
  };
}
