// The building blocks that views share.
/** @import { Child, Level, Pause, Queue, Tenant, Work } from './types.js' */
/** @import { Column } from './table.js' */
import { h } from './dom.js';
import { retriesURL } from './links.js';
import { ROOT } from './root.js';
import { count, percent, plural, rate, roughly, span, visible } from './words.js';

/** @type {(title: string, hint: string, ...body: Child[]) => HTMLElement} */
export const card = (title, hint, ...body) => h('section.card', { 'data-row': title, tabindex: '-1' }, h('h2', {}, title), hint && h('p.hint', {}, hint), ...body);
/** @type {(text: string, tone?: string) => HTMLElement} */
export const badge = (text, tone = '') => h(`span.badge.${tone}`, {}, text);
/** @type {(text: string, tone?: string) => HTMLElement} */
export const notice = (text, tone = '') => h(`p.notice.${tone}`, {}, visible(text));
/** @type {(text: string) => HTMLElement} */
export const empty = (text) => h('p.empty', {}, text);
/** @type {(href: string, text: string, current: boolean) => HTMLElement} */
export const tab = (href, text, current) => h('a', current ? { href, 'aria-current': 'page' } : { href }, text);

/**
 * The class "act" hides a button from a browser that may only look. A button whose label changes keeps the focus if it has an identity.
 * @type {(label: string, click: () => unknown, classes?: string, identity?: string) => HTMLElement}
 */
export function button(label, click, classes = 'act', identity = label) {
  const node = h(`button.${classes}`, { type: 'button', 'data-row': identity }, label);
  node.onclick = click;
  return node;
}

/** @type {(trail: Child[], title: string, badges?: Child[], buttons?: Child[]) => HTMLElement} */
export const heading = (trail, title, badges = [], buttons = []) => h('div.heading', {},
  h('nav.trail', { 'aria-label': 'Breadcrumb' }, h('a', { href: `${ROOT}/` }, 'Overview'), ...trail),
  h('h1', {}, h('bdi', {}, title), ...badges),
  h('div.choices', {}, ...buttons));

/** Leaves out figures without a value. @type {(figures: Record<string, Child>) => HTMLElement} */
export const tiles = (figures) => h('section.tiles', { 'aria-label': 'Summary' },
  ...Object.entries(figures).filter(([, value]) => value).map(([name, value]) => h('div.tile', { 'data-row': name }, h('span', {}, name), h('b', {}, value))));

/** Leaves out facts without a value. @type {(pairs: Record<string, Child>) => HTMLElement} */
export const facts = (pairs) => h('dl', {}, ...Object.entries(pairs).flatMap(([term, value]) => (value ? [h('dt', {}, term), h('dd', {}, value)] : [])));

/** Shows an app's text with its lines. @type {(text: string, tone?: string) => HTMLElement} */
export const block = (text, tone = '') => h(`pre.${tone}`, { tabindex: '0' }, text.replaceAll('\t', '    ').split(/\r?\n/).map(visible).join('\n'));

const FAILING = { warn: 0.05, bad: 0.25 }; // failure rates from which the figure is coloured

/** @type {(work?: Work) => Child} */
export function failureRate(work) {
  if (!work?.measured) return '–';
  const said = percent(work.failure_rate);
  if (work.failure_rate < FAILING.warn) return said;
  return h(`strong.toned.${work.failure_rate < FAILING.bad ? 'warn' : 'bad'}`, {}, said);
}

/** @type {(queue: Queue) => boolean} */
export const showsCost = (queue) => queue.share_by === 'cost' || queue.tenants.some((tenant) => tenant.cost_left !== undefined) ||
  (queue.work?.cost_per_second ?? 0) > 2 * Math.max(queue.delivered_per_second, 1); // jobs declare more than the default of 1
/** @type {(part: { work?: Work }) => number} */
export const donePerSecond = (part) => part.work?.done_per_second ?? 0;

/** Returns the tiles for what became of the jobs that started. @type {(queue: Queue, work?: Work) => Record<string, Child>} */
export const outcomes = (queue, work) => ({
  'Done/s': rate(donePerSecond({ work })),
  'Snoozed/s': rate(work?.snoozed_per_second ?? 0),
  'Cost/s': showsCost(queue) && rate(work?.cost_per_second ?? 0),
});
/** @type {(work?: Work) => string} */
export const runningTime = (work) => (work?.measured ? span(work.run_seconds) : '–');
/** @type {(part: Queue | Level) => string} */
export const oldest = (part) => (part.waiting ? span(part.oldest_age_seconds) : '–');
/** @type {(part: Queue | Level | Tenant) => number} */
export const pausedJobs = (part) => ('levels' in part ? part.levels.reduce((sum, level) => sum + pausedJobs(level), 0) : part.paused_jobs ?? 0);
/** The agent's "retrying" includes the paused jobs. The page shows each job in one state only. @type {(part: Queue | Level | Tenant) => number} */
export const retrying = (part) => ('levels' in part ? part.levels.reduce((sum, level) => sum + retrying(level), 0) : (part.retrying ?? 0) - pausedJobs(part));
/** The agent's "delayed" includes both. @type {(part: Queue | Level) => number} */
export const delayed = (part) => part.delayed - retrying(part) - pausedJobs(part);
/** The column of paused jobs, if any row has one. @type {<T extends Queue | Level | Tenant>(rows: T[]) => Column<T>[]} */
export const pausedColumn = (rows) => (rows.some(pausedJobs) ? [{ name: 'Paused', kind: 'num.minor', sort: pausedJobs, cell: (part) => count(pausedJobs(part)) }] : []);
/** The tile of paused jobs, if there are any. @type {(part: Queue | Tenant) => Record<string, string>} */
export const pausedTile = (part) => Object.fromEntries(pausedJobs(part) ? [['Paused', count(pausedJobs(part))]] : []);
/** @type {(part: Queue | Level | Tenant) => number} */
export const delayedRetries = (part) => ('levels' in part ? part.levels.reduce((sum, level) => sum + delayedRetries(level), 0) : part.delayed_retries ?? 0);

/** A framework's retries are delayed jobs, so they stand beside the number of retrying jobs. @type {(queue: Queue, part: Queue | Level | Tenant) => HTMLElement} */
export function retryingFigure(queue, part) {
  const more = delayedRetries(part);
  const href = retriesURL(queue.name, 'key' in part ? part.key : undefined);
  return h('div', {}, count(retrying(part)), more > 0 && ' ', more > 0 && h('a.beside', { href, title: 'Retries that a framework has scheduled' }, `+ ${count(more)} delayed`));
}

/** @type {<T extends Queue | Level | Tenant>(queueOf: (part: T) => Queue) => Column<T>} */
export const retryingColumn = (queueOf) => ({
  name: 'Retrying', kind: 'num.minor', sort: (part) => retrying(part) + delayedRetries(part), cell: (part) => retryingFigure(queueOf(part), part),
});
/** @type {(from: string, to: string) => number} */
const seconds = (from, to) => Math.max(0, Date.parse(to) - Date.parse(from)) / 1000;
/** Says how long ago or how far ahead a time is. It has one unit, so that a table does not change its width each second. @type {(from: string, to: string) => string} */
export const between = (from, to) => roughly(seconds(from, to));
/** Says how long something took. @type {(from: string, to: string) => string} */
export const duration = (from, to) => span(seconds(from, to));
/** @type {(queue: Queue, level: number) => string} */
export const levelName = (queue, level) => queue.levels[level]?.name ?? String(level);

const STALE_MS = 3000;

/** @type {(queue: Queue, now: string) => Child[]} */
export function queueBadges(queue, now) {
  const read = Date.parse(queue.as_of);
  return [
    Boolean(queue.problems?.length) && badge('cannot serve', 'bad'),
    queue.paused && badge('paused', 'bad'),
    queue.paused_kinds && badge(`${plural(queue.paused_kinds.length, 'kind')} paused`, 'warn'),
    queue.held_back.some((limit) => !limit.kind) && badge('at a limit'),
    Date.parse(now) - read > STALE_MS && badge(read > 0 ? `as of ${between(queue.as_of, now)} ago` : 'no figures yet', 'warn'),
  ];
}

/** @type {() => boolean} */
export const isOperator = () => document.body.classList.contains('may-act');

/** A viewer is signed in through the proxy, and may read errors but not act. @type {() => boolean} */
export const isViewer = () => document.body.classList.contains('viewer');

/** Says who paused something, and why. The sentence lacks its subject. @type {(pause: Pause, now: string) => string} */
export const pauseDetails = ({ at, by, reason }, now) => `was paused${at ? ` ${between(at, now)} ago` : ''}${by ? ` by ${by}` : ''}${reason ? `: ${reason}` : '.'}`;

/** @type {(what: string, pause: Pause, now: string) => string} */
export const pauseSentence = (what, pause, now) => `${what} ${pauseDetails(pause, now)}`;

/** @type {(what: string, pause: Pause | undefined, now: string) => Child} */
export const pauseNotice = (what, pause, now) => pause?.at && notice(pauseSentence(what, pause, now));

/** Links to other pages of a list. @type {(...links: Child[]) => HTMLElement} */
export const pager = (...links) => h('nav.chips', { 'aria-label': 'Pages', 'data-row': 'pages' }, ...links);
/** @type {(href: string, text?: string) => HTMLElement} */
export const nextPage = (href, text = 'Next page') => h('a', { href, rel: 'next', 'data-row': text, 'data-focus': 'next page' }, text);
