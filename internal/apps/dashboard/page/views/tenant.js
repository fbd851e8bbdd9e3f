// The tenants of a queue, and the page of one: what does it get, and what holds it back?
/** @import { Child, Overview, Queue, Tenant, View } from '../types.js' */
/** @import { Column } from '../table.js' */
import { changeTenant } from '../acts.js';
import { findProfile, findTenant } from '../data.js';
import { h } from '../dom.js';
import { queueLink, tenantLink } from '../links.js';
import {
  badge, button, card, donePerSecond, empty, failureRate, heading, notice, outcomes, pausedColumn, pausedTile, pauseNotice,
  retryingColumn, retryingFigure, runningTime, showsCost, tiles,
} from '../parts.js';
import { figure, table } from '../table.js';
import { tenantCharts, tenantColour } from '../trends.js';
import { count, keyName, percent, plural, rate, span } from '../words.js';
import { jobList } from './jobs.js';
import { budgetLeft, planCard } from './plan.js';
import { ownSchedulesCard } from './schedules.js';
import { storageCard } from './storage.js';

/** @type {(tenant: Tenant) => Child[]} */
const badges = (tenant) => [tenant.noisy && badge('noisy', 'noisy'), tenant.paused && badge('paused', 'bad')];
/** @type {(tenant: Tenant) => number} */
const waited = (tenant) => (tenant.delivered_per_second ? tenant.waited_seconds : -1);
/** @type {(queue: Queue, tenant: Tenant) => string} */
const workerTime = (queue, tenant) => (queue.work?.time_share ? percent(tenant.work?.time_share ?? 0) : '–');

/** Returns the tenant's part of what the queue shares out. @type {(queue: Queue, tenant: Tenant) => number} */
function shareOf(queue, tenant) {
  if (queue.share_by === 'time') return tenant.work?.time_share ?? 0;
  return queue.share_by === 'cost' ? tenant.work?.cost_share ?? 0 : tenant.share;
}

/** @type {(queue: Queue, tenant: Tenant) => HTMLElement} */
function shareBar(queue, tenant) {
  const scale = Math.max(Number.EPSILON, ...queue.tenants.flatMap((one) => [shareOf(queue, one), one.fair_share]));
  const said = `${percent(shareOf(queue, tenant))}, fair share ${percent(tenant.fair_share)}`;
  const bar = h('div.bar', { role: 'img', 'aria-label': said, title: said }, h('i'), h('u'));
  bar.style.setProperty('--share', `${(100 * shareOf(queue, tenant)) / scale}%`);
  bar.style.setProperty('--fair', `${(100 * tenant.fair_share) / scale}%`);
  bar.style.setProperty('--colour', `var(${tenantColour(queue, tenant.key)})`);
  return bar;
}

/** Puts the noisy first. Rows stay where they are while the pointer is on them, so that a click hits the intended one. @type {(tenants: Tenant[]) => Tenant[]} */
function inOrder(tenants) {
  const fromBottom = [...document.querySelectorAll('#tenants tbody:hover tr')].map((row) => row.getAttribute('data-key')).reverse();
  return [...tenants].sort((a, b) => fromBottom.indexOf(b.key) - fromBottom.indexOf(a.key) || Number(b.noisy) - Number(a.noisy));
}

/** Snoozes and budgets get a column only in a queue that has them. @type {(queue: Queue) => Column<Tenant>[]} */
function rateColumns(queue) {
  /** @type {Column<Tenant>[]} */
  const columns = [figure('Done/s', donePerSecond, rate)];
  if (queue.work?.snoozed_per_second || queue.held_back.some((limit) => limit.because === 'snoozed')) {
    columns.push(figure('Snoozed/s', (t) => t.work?.snoozed_per_second ?? 0, rate));
  }
  if (queue.tenants.some((t) => t.cost_left !== undefined)) {
    columns.push({ name: 'Budget left', kind: 'num', sort: (t) => t.cost_left ?? Infinity, cell: (t) => (t.cost_left === undefined ? '–' : budgetLeft(t.cost_left)) });
  } else if (showsCost(queue)) {
    columns.push(figure('Cost/s', (t) => t.work?.cost_per_second ?? 0, rate, 'minor'));
  }
  return columns;
}

/** @type {(queue: Queue) => HTMLElement} */
export function tenantTable(queue) {
  const { rest } = queue;
  const tenants = inOrder(queue.tenants);
  if (tenants.length === 0) return card('Tenants', '', empty('No tenant has waiting or running jobs here now.'));
  return card('Tenants', 'The bar is what a tenant gets. The mark is its fair share.', table('tenants', tenants, [
    { name: 'Tenant', kind: 'name', sort: (t) => t.key, cell: (t) => [tenantLink(queue.name, t.key), ...badges(t)] },
    { name: `Share of ${queue.share_by ?? 'turns'}`, kind: 'wide', sort: (t) => shareOf(queue, t), cell: (t) => shareBar(queue, t) },
    figure('Weight', (t) => t.weight, String, 'minor'),
    figure('Waiting', (t) => t.waiting, count),
    figure('Running', (t) => t.in_flight, count, 'minor'),
    retryingColumn(() => queue),
    ...pausedColumn(queue.tenants),
    ...rateColumns(queue),
    { name: 'Worker time', kind: 'num', sort: (t) => t.work?.time_share ?? 0, cell: (t) => workerTime(queue, t) },
    { name: 'Failed', kind: 'num.minor', sort: (t) => t.work?.failure_rate ?? 0, cell: (t) => failureRate(t.work) },
    { name: 'Ran', kind: 'num.minor', sort: (t) => t.work?.run_seconds ?? 0, cell: (t) => runningTime(t.work) },
    figure('Waited', waited, span),
    figure('Oldest', (t) => t.oldest_age_seconds, span, 'minor'),
    { name: 'Act', kind: 'act.minor', cell: (t) => button('Change', () => changeTenant(queue, t)) },
  ], (t) => ({ 'data-key': t.key })),
  rest.tenants > 0 && empty(`and ${plural(rest.tenants, 'more tenant')}: ${count(rest.waiting)} waiting, ${rate(rest.delivered_per_second)} started per second. Search finds any of them.`));
}

/** @type {(queue: Queue, tenant: Tenant) => HTMLElement} */
const figures = (queue, tenant) => tiles({
  Waiting: count(tenant.waiting),
  Running: count(tenant.in_flight),
  Retrying: retryingFigure(queue, tenant),
  ...pausedTile(tenant),
  'Started/s': rate(tenant.delivered_per_second),
  ...outcomes(queue, tenant.work),
  'Failure rate': failureRate(tenant.work),
  'Running time': runningTime(tenant.work),
  'Worker time': workerTime(queue, tenant),
  Waited: span(waited(tenant)),
});

/** @type {(overview: Overview, queue: Queue, query: Record<string, string>) => View} */
export function tenantView(overview, queue, query) {
  const { key } = query;
  const tenant = queue.tenants.find((one) => one.key === key) ?? findTenant(queue.name, key).value;
  const { value: profile, error } = findProfile(queue.name, key);
  const holds = profile?.held_back ?? queue.held_back.filter((limit) => !limit.kind && (limit.key ?? key) === key);
  const marks = tenant ? [badge(`weight ${tenant.weight}`), tenant.plan && badge(`plan ${tenant.plan}`), ...badges(tenant)] : [];
  return {
    title: keyName(key),
    body: [
      heading([queueLink(queue.name)], keyName(key), marks, [button('Change…', () => changeTenant(queue, { key, ...profile, ...tenant }))]),
      queue.paused && !profile && notice('The queue is paused.'),
      pauseNotice('The tenant', profile?.pause, overview.at),
      ...holds.map((limit) => notice(limit.says)),
      error && notice(error),
      tenant === null && h('p.verdict', {}, 'This tenant has no statistics: it is idle, or not among the largest or busiest of its queue.'),
      tenant ? figures(queue, tenant) : false,
      profile && planCard(profile, overview.at),
      profile?.storage && storageCard(profile.storage),
      ownSchedulesCard({ queue: queue.name, key }, overview.at),
      h('div.pair', {}, ...tenantCharts(queue, key)),
      jobList(queue, query, overview.at),
    ],
  };
}
