// A queue: does it keep up, and does one tenant hurt the others?
/** @import { Child, Overview, Queue, View } from '../types.js' */
import { changeQueue } from '../acts.js';
import { h } from '../dom.js';
import { queueURL, tenantLink } from '../links.js';
import {
  badge, button, card, delayed, facts, failingNotice, failureRate, heading, levelName, notice, oldest, outcomes, pauseNotice, queueBadges, retrying,
  runningTime, tab, tiles,
} from '../parts.js';
import { figure, table } from '../table.js';
import { hourCharts, shareChart, waitChart } from '../trends.js';
import { count, percent, plural, rate, span, visible } from '../words.js';
import { deadLetterCards } from './dead.js';
import { jobList } from './jobs.js';
import { kindTable } from './kinds.js';
import { tenantTable } from './tenant.js';

const LIMITS_SHOWN = 5;
const FEW_LEVELS = 8; // of more, only those in use are listed

/** The agent repeats some of a queue's warnings, with slightly older numbers. @type {(warning: string) => string} */
const gist = (warning) => warning.replace(/\d+ %/g, '');

/** Says who is noisy, and what that means for the others. @type {(queue: Queue, ...lead: Child[]) => HTMLElement} */
function tenantVerdict(queue, ...lead) {
  const { noisy, quiet } = queue;
  const only = noisy.tenants === 1 && queue.tenants.find((tenant) => tenant.noisy);
  const who = only ? [tenantLink(queue.name, only.key), ' is'] : [`${plural(noisy.tenants, 'tenant')} are`];
  const time = noisy.work?.time_share ?? 0;
  const shared = queue.share_by === 'cost' ? `${percent(noisy.work?.cost_share ?? 0)} of the cost` : `${percent(noisy.share)} of the deliveries`;
  const used = !queue.local && (time >= noisy.fair_share || queue.share_by === 'time') ? `${percent(time)} of the worker time` : shared;
  const others = quiet.deliveries
    ? ` Quiet tenants wait ${span(quiet.waited_seconds)} on average.`
    : quiet.waiting > 0 && queue.window_seconds > 0 && ` Quiet tenants have ${count(quiet.waiting)} waiting, and none started in the last seconds.`;
  return h('p.verdict.warn', {}, ...lead, ...who, ` noisy: ${count(noisy.waiting)} waiting and ${used} (fair share: ${percent(noisy.fair_share)}).`, others);
}

/** Names the kind that explains the queue's trouble, or else the noisy tenants. @type {(queue: Queue, lead?: () => Child[]) => HTMLElement[]} */
export function verdicts(queue, lead) {
  const { culprit, noisy } = queue;
  const tenants = noisy.tenants > 0 && (!culprit || culprit.one_tenant) ? [tenantVerdict(queue, ...lead?.() ?? [])] : [];
  if (!culprit) return tenants;
  const says = visible(lead ? culprit.says : culprit.says[0].toUpperCase() + culprit.says.slice(1));
  return [h('p.verdict.warn', {}, ...lead?.() ?? [], `${says}.`), ...tenants];
}

/** @type {(overview: Overview, queue: Queue) => Child[]} */
const queueNotices = ({ status, at }, queue) => [
  pauseNotice('The queue', queue.pause, at),
  ...(queue.paused_kinds ?? []).map((pause) => pauseNotice(`The kind ${pause.kind}`, pause, at)),
  ...(queue.warnings ?? []).filter((warning) => !status.warnings?.map(gist).includes(gist(warning))).map((warning) => notice(warning)),
  ...queue.held_back.slice(0, LIMITS_SHOWN).map((limit) => notice(limit.says)),
];

/** @type {(queue: Queue, badges: Child[]) => Child[]} */
function titleAndTabs(queue, badges) {
  const url = queueURL(queue.name);
  const tabs = { Summary: url, Jobs: `${url}/jobs`, 'Dead letters': `${url}/dead` };
  const sharing = badge(queue.share_by ? `fair share by ${queue.share_by}` : 'in order of arrival');
  return [
    heading([], queue.name, [sharing, ...badges], [button(queue.paused ? 'Resume…' : 'Pause…', () => changeQueue(queue))]),
    h('nav.tabs', { 'aria-label': 'Queue' }, ...Object.entries(tabs).map(([name, href]) => tab(href, name, location.pathname === href))),
  ];
}

/** @type {(overview: Overview, queue: Queue) => Child[]} */
const top = (overview, queue) => [...titleAndTabs(queue, queueBadges(queue, overview.at)), ...queueNotices(overview, queue)];

/** @type {(queue: Queue) => HTMLElement} */
function levelTable(queue) {
  const shown = queue.levels.filter((l) => queue.levels.length <= FEW_LEVELS || l.waiting || l.in_flight || l.delayed || l.delivered_per_second);
  return table('levels', shown, [
    { name: 'Level', kind: 'name', cell: (l) => levelName(queue, l.priority) },
    figure('Waiting', (l) => l.waiting, count),
    figure('Running', (l) => l.in_flight, count),
    figure('Retrying', retrying, count, 'minor'),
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
    ...top(overview, queue),
    tiles({
      Waiting: count(queue.waiting),
      Running: count(queue.in_flight),
      Retrying: count(retrying(queue)),
      Delayed: count(delayed(queue)),
      'Started/s': rate(queue.delivered_per_second),
      ...outcomes(queue, queue.work),
      'Failure rate': failureRate(queue.work),
      'Running time': runningTime(queue.work),
      'Oldest waiting': oldest(queue),
      'Dead letters': count(queue.dead),
    }),
    failingNotice(overview.status, queue.name),
    ...verdicts(queue),
    h('div.pair', {}, shareChart(queue), waitChart(queue)),
    kindTable(queue),
    tenantTable(queue),
    h('div.pair', {}, ...hourCharts(queue)),
    queue.levels.length > 1 && card('Priority levels', '', levelTable(queue)),
    eventCard(overview, queue),
  ],
});

/** @type {(overview: Overview, queue: Queue, query: Record<string, string>) => View} */
export const queueJobsView = (overview, queue, query) => ({ title: `Jobs of ${queue.name}`, body: [...top(overview, queue), jobList(queue, query, overview.at)] });

/**
 * Whatever comes and goes floats over this page. Otherwise another row's Retry or Delete button could move under the pointer.
 * @type {(overview: Overview, queue: Queue, query: Record<string, string>) => View}
 */
export const queueDeadView = (overview, queue, query) => ({
  title: `Dead letters of ${queue.name}`,
  body: [...titleAndTabs(queue, []), ...deadLetterCards(queue.name, query, overview.at)],
  floating: [h('div.choices', {}, ...queueBadges(queue, overview.at)), ...queueNotices(overview, queue)],
});
