// A queue: does it keep up, and does one tenant hurt the others?
/** @import { Child, Overview, Queue, View } from '../types.js' */
import { changeQueue } from '../acts.js';
import { h } from '../dom.js';
import { queueURL } from '../links.js';
import {
  badge, button, card, delayed, facts, failureRate, heading, levelName, notice, oldest, outcomes, pausedColumn, pausedTile,
  queueBadges, retryingColumn, retryingFigure, runningTime, tab, tiles,
} from '../parts.js';
import { figure, table } from '../table.js';
import { hourCharts, shareChart, waitChart } from '../trends.js';
import { count, plural, rate, span } from '../words.js';
import { deadLetterCards } from './dead.js';
import { headline, pauses } from './diagnosis.js';
import { jobList } from './jobs.js';
import { kindTable } from './kinds.js';
import { ownSchedulesCard } from './schedules.js';
import { tenantTable } from './tenant.js';

const LIMITS_SHOWN = 5;
const FEW_LEVELS = 8; // of more, only those in use are listed

/** The agent repeats some of a queue's warnings, with slightly older numbers. @type {(warning: string) => string} */
const gist = (warning) => warning.replace(/\d+ %/g, '');

/** @type {(overview: Overview, queue: Queue) => Child[]} */
const queueNotices = ({ status }, queue) => [
  ...(queue.warnings ?? []).filter((warning) => !status.warnings?.map(gist).includes(gist(warning))).map((warning) => notice(warning)),
  ...queue.held_back.filter((limit) => limit.because !== 'paused').slice(0, LIMITS_SHOWN).map((limit) => notice(limit.says)),
];

/** @type {(queue: Queue, badges: Child[]) => Child[]} */
function titleAndTabs(queue, badges) {
  const url = queueURL(queue.name);
  const tabs = { Summary: url, Jobs: `${url}/jobs`, 'Dead letters': `${url}/dead` };
  const sharing = badge(queue.share_by ? `fair share by ${queue.share_by}` : 'in order of arrival');
  return [
    heading([], queue.name, [sharing, ...badges], [button(queue.paused ? 'Resume the queue…' : 'Pause the queue…', () => changeQueue(queue), 'act', 'pause')]),
    h('nav.tabs', { 'aria-label': 'Queue' }, ...Object.entries(tabs).map(([name, href]) => tab(href, name, location.pathname === href))),
  ];
}

/** @type {(overview: Overview, queue: Queue, ...diagnosis: Child[]) => Child[]} */
const top = (overview, queue, ...diagnosis) => [...titleAndTabs(queue, queueBadges(queue, overview.at)), ...diagnosis, ...queueNotices(overview, queue)];

/** @type {(queue: Queue) => HTMLElement} */
function levelTable(queue) {
  const shown = queue.levels.filter((l) => queue.levels.length <= FEW_LEVELS || l.waiting || l.in_flight || l.delayed || l.delivered_per_second);
  return table('levels', shown, [
    { name: 'Level', kind: 'name', cell: (l) => levelName(queue, l.priority) },
    figure('Waiting', (l) => l.waiting, count),
    figure('Running', (l) => l.in_flight, count),
    retryingColumn(() => queue),
    ...pausedColumn(shown),
    figure('Delayed', delayed, count, 'minor'),
    figure('Started/s', (l) => l.delivered_per_second, rate, 'minor'),
    { name: 'Oldest', kind: 'num', cell: oldest },
  ]);
}

/** @type {(overview: Overview, queue: Queue) => Child} */
function eventCard({ status }, queue) {
  const events = status.subscriptions?.find((one) => one.queue === queue.name);
  return events && card('Events', '', facts({
    'Subscribes to': events.topics.join(', '),
    Lag: events.lag ? `${plural(events.lag, 'event')}, the oldest from ${span(events.lag_seconds)} ago` : 'none',
    'Aged out': events.aged_out > 0 && plural(events.aged_out, 'event'),
  }));
}

/** @type {(overview: Overview, queue: Queue) => View} */
export const queueView = (overview, queue) => ({
  title: queue.name,
  body: [
    ...top(overview, queue, ...headline(overview, queue)),
    tiles({
      Waiting: count(queue.waiting),
      Running: count(queue.in_flight),
      Retrying: retryingFigure(queue, queue),
      ...pausedTile(queue),
      Delayed: count(delayed(queue)),
      'Started/s': rate(queue.delivered_per_second),
      ...outcomes(queue, queue.work),
      'Failure rate': failureRate(queue.work),
      'Running time': runningTime(queue.work),
      'Oldest waiting': oldest(queue),
      'Dead letters': count(queue.dead),
    }),
    h('div.pair', {}, ...hourCharts(queue)),
    kindTable(queue),
    h('div.pair', {}, shareChart(queue), waitChart(queue)),
    tenantTable(queue),
    queue.levels.length > 1 && card('Priority levels', '', levelTable(queue)),
    ownSchedulesCard({ queue: queue.name }, overview.at),
    eventCard(overview, queue),
  ],
});

/** @type {(overview: Overview, queue: Queue, query: Record<string, string>) => View} */
export const queueJobsView = (overview, queue, query) => ({ title: `Jobs of ${queue.name}`, body: [...top(overview, queue, ...pauses(overview, queue)), jobList(queue, query, overview.at)] });

/**
 * Whatever comes and goes floats over this page. Otherwise another row's Retry or Delete button could move under the pointer.
 * @type {(overview: Overview, queue: Queue, query: Record<string, string>) => View}
 */
export const queueDeadView = (overview, queue, query) => ({
  title: `Dead letters of ${queue.name}`,
  body: [...titleAndTabs(queue, []), ...deadLetterCards(queue, query, overview.at)],
  floating: [h('div.choices', {}, ...queueBadges(queue, overview.at)), ...pauses(overview, queue), ...queueNotices(overview, queue)],
});
