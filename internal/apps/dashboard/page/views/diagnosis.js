// The headline in words: what is wrong, and the action that helps. headline.js decides what it names.
/** @import { Cause, Child, Overview, Queue, Tenant } from '../types.js' */
import { changeKind, changeQueue, changeTenant, resumeTenant } from '../acts.js';
import { h } from '../dom.js';
import { idOf, MOST_NAMED, pick, sortOf } from '../headline.js';
import { queueLink, tenantLink } from '../links.js';
import { button, pauseDetails } from '../parts.js';
import { count, percent, plural, span, visible } from '../words.js';

/** How the causes of each sort are counted: their noun, and what one of them does, and several. @type {Record<string, string[]>} */
const COUNTED = {
  capsule: ['capsule', 'is failing', 'are failing'],
  kind: ['kind', 'fails or is slow', 'fail or are slow'],
  tenant: ['tenant', 'is noisy', 'are noisy'],
  'paused queue': ['queue', 'is paused', 'are paused'],
  'paused kind': ['kind', 'is paused', 'are paused'],
  'paused tenant': ['tenant', 'is paused', 'are paused'],
};

/** @typedef {{ classes: string, words: Child[], action?: Child }} Line */

/** @type {(names: Child[]) => Child[]} */
const listed = (names) => names.flatMap((one, i) => [i > 0 && (i === names.length - 1 ? ' and ' : ', '), one]);
/** @type {(causes: Cause[]) => number} */
const total = (causes) => causes.reduce((sum, cause) => sum + (cause.unlisted ?? 1), 0);
/** @type {(causes: Cause[], noun: string) => string[]} */
const more = (causes, noun) => (causes.length ? [plural(total(causes), `more ${noun}`)] : []);

/** The focus passes from the button that pauses a cause to the one that resumes it. @type {(cause: Cause, label: string, click: () => unknown) => HTMLElement} */
function causeButton(cause, label, click) {
  const node = button(label, click, cause.pause ? 'act' : 'act.primary', `${label} ${idOf(cause)}`);
  node.dataset.focus = idOf(cause);
  return node;
}

/** @type {(queue: Queue, cause: Cause) => HTMLElement} */
function kindButton(queue, cause) {
  const [kind, paused] = [cause.name ?? '', Boolean(cause.pause)];
  const running = queue.kinds?.find((one) => one.kind === kind)?.running ?? 0;
  return causeButton(cause, `${paused ? 'Resume' : 'Pause'} this kind…`, () => changeKind(queue, { kind, running, paused }));
}

/** Says what some of the noisy tenants take. @type {(queue: Queue, causes: Cause[]) => string} */
function noisyFigures(queue, causes) {
  const parts = total(causes) === queue.noisy.tenants ? [queue.noisy] : queue.tenants.filter(({ key }) => causes.some(({ name }) => name === key));
  /** @type {(figure: (part: Queue['noisy'] | Tenant) => number | undefined) => number} */
  const sum = (figure) => parts.reduce((n, part) => n + (figure(part) ?? 0), 0);
  const [time, fair] = [sum((part) => part.work?.time_share), sum((part) => part.fair_share)];
  const shared = queue.share_by === 'cost' ? `${percent(sum((part) => part.work?.cost_share))} of the cost` : `${percent(sum((part) => part.share))} of the deliveries`;
  const used = time >= fair || queue.share_by === 'time' ? `${percent(time)} of the worker time` : shared;
  return `${count(sum((part) => part.waiting))} waiting and ${used} (fair share: ${percent(fair)}).`;
}

/** Says who is noisy, and what that means for the others. @type {(queue: Queue, named: Cause[], counted: Cause[]) => Line} */
function noisyLine(queue, named, counted) {
  const { quiet } = queue;
  const all = [...named, ...counted];
  const only = total(all) === 1 && queue.tenants.find(({ key }) => key === named[0].name);
  const remedies = queue.slot_remedies ? ` If slow jobs hold the slots, ${queue.slot_remedies}.` : '';
  const others = quiet.deliveries
    ? ` Quiet tenants wait ${span(quiet.waited_seconds)} on average.`
    : quiet.waiting > 0 && queue.window_seconds > 0 && !queue.paused && ` Quiet tenants have ${count(quiet.waiting)} waiting, and none started in the last seconds.${remedies}`;
  const names = [...named.map(({ name = '' }) => tenantLink(queue.name, name)), ...more(counted, 'tenant')];
  return {
    classes: 'warn',
    words: [...listed(names), ` ${only ? 'is' : 'are'} noisy: ${noisyFigures(queue, all)}`, others],
    action: only && causeButton(named[0], 'Change this tenant…', () => changeTenant(queue, only)),
  };
}

/** @type {(named: Cause[], counted: Cause[]) => Line} */
function capsuleLine(named, counted) {
  const names = listed([...named.map(({ name = '' }) => visible(name)), ...more(counted, 'capsule')]);
  const words = named.length > 1 ? ['Capsules ', ...names, ' are failing: their'] : ['Capsule ', ...names, ' is failing: its'];
  return { classes: 'notice.bad', words: [...words, ' last attempts have all failed.'] };
}

/** The leader counts only the held jobs whose turn has come. @type {(queue: Queue, cause: Cause, now: string) => Line} */
function pauseLine(queue, cause, now) {
  const { type, name = '', pause = {} } = cause;
  const details = visible(pauseDetails(pause, now)).replace(/[^.!?]$/, '$&.');
  const classes = 'notice';
  if (type === 'queue') return { classes, words: [`the queue ${details}`], action: causeButton(cause, 'Resume this queue…', () => changeQueue(queue)) };
  const waiting = type === 'kind' ? queue.held_back.find((limit) => limit.kind === name)?.waiting : queue.tenants.find(({ key }) => key === name)?.waiting;
  const held = waiting ? ` It holds back at least ${plural(waiting, 'job')}.` : '';
  if (type === 'kind') return { classes, words: [`the kind ${visible(name)} ${details}${held}`], action: kindButton(queue, cause) };
  return { classes, words: ['the tenant ', tenantLink(queue.name, name), ` ${details}${held}`], action: causeButton(cause, 'Resume this tenant…', () => resumeTenant(queue, name)) };
}

/** Counts the causes of one sort that no line names. @type {(sort: string, causes: Cause[], withQueues: boolean) => Line} */
function restLine(sort, causes, withQueues) {
  const [noun, one, several] = COUNTED[sort];
  const queues = withQueues ? [...new Set(causes.flatMap((cause) => cause.queues))] : [];
  const places = [...queues.slice(0, MOST_NAMED).map(queueLink), ...(queues.length > MOST_NAMED ? [plural(queues.length - MOST_NAMED, 'more queue')] : [])];
  return { classes: causes[0].pause ? 'notice' : 'warn', words: [...more(causes, noun), ` ${total(causes) === 1 ? one : several}`, withQueues && ': see ', ...listed(places), '.'] };
}

/** The failing capsules share a line, and so do a queue's noisy tenants. @type {(cause: Cause) => string} */
function lineOf(cause) {
  if (cause.type === 'capsule') return 'capsules';
  return sortOf(cause) === 'tenant' ? `noisy in ${cause.queues[0]}` : `${sortOf(cause)} ${idOf(cause)}`;
}

/** @type {(id: string, line: Line, queue?: string) => HTMLElement} */
function banner(id, { classes, words: [first, ...rest], action }, queue) {
  const start = queue ? ['In ', queueLink(queue), ', ', first] : [typeof first === 'string' ? first[0].toUpperCase() + first.slice(1) : first];
  return h(`p.verdict.${classes}.with-action`, { 'data-row': id }, h('span', {}, ...start, ...rest.flatMap((word) => word || [])), action);
}

/** @type {(overview: Overview, causes: Cause[], withQueues: boolean) => HTMLElement[]} */
function banners({ queues, at }, causes, withQueues) {
  const { named, counted } = pick(causes);
  const lines = Map.groupBy(named, lineOf);
  const rest = Map.groupBy(counted.filter((cause) => !lines.has(lineOf(cause))), sortOf);
  return [
    ...[...lines].map(([id, group]) => {
      const [cause] = group;
      const others = counted.filter((other) => lineOf(other) === id);
      if (cause.type === 'capsule') return banner(id, capsuleLine(group, others));
      const queue = /** @type {Queue} */ (queues.find(({ name }) => name === cause.queues[0]));
      const lead = withQueues ? queue.name : undefined;
      if (cause.pause) return banner(id, pauseLine(queue, cause, at), lead);
      if (cause.type === 'tenant') return banner(id, noisyLine(queue, group, others), lead);
      return banner(id, { classes: 'warn', words: [`${visible(cause.says ?? '')}.`], action: kindButton(queue, cause) }, lead);
    }),
    ...[...rest].map(([sort, group]) => banner(sort, restLine(sort, group, withQueues))),
  ];
}

/** @type {(overview: Overview, queue: Queue) => Cause[]} */
const causesOf = ({ headline }, queue) => headline.filter((cause) => cause.queues.includes(queue.name));

/** Returns the headline of all queues, or of one. @type {(overview: Overview, queue?: Queue) => HTMLElement[]} */
export const headline = (overview, queue) => banners(overview, queue ? causesOf(overview, queue) : overview.headline, !queue);

/** Returns only the pauses of a queue's headline. @type {(overview: Overview, queue: Queue) => HTMLElement[]} */
export const pauses = (overview, queue) => banners(overview, causesOf(overview, queue).filter((cause) => cause.pause), false);
