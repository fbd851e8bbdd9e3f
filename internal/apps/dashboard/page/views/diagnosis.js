// What is wrong with a queue, and the action that helps.
/** @import { Child, Queue } from '../types.js' */
import { changeKind, changeTenant } from '../acts.js';
import { h } from '../dom.js';
import { tenantLink } from '../links.js';
import { button, pauseSentence } from '../parts.js';
import { count, percent, plural, span, visible } from '../words.js';

const TENANTS_NAMED = 3;

/** The subject keeps a button from being reused for another kind or tenant. @type {(classes: string, subject: string, words: Child[], action: Child) => HTMLElement} */
const banner = (classes, subject, words, action) => h(`p.${classes}.with-action`, { 'data-row': subject }, h('span', {}, ...words), action);

/** @type {(queue: Queue, kind: string) => boolean} */
const isPaused = (queue, kind) => Boolean(queue.paused_kinds?.some((pause) => pause.kind === kind));

/** @type {(queue: Queue, kind: string) => HTMLElement} */
function kindButton(queue, kind) {
  const paused = isPaused(queue, kind);
  const running = queue.kinds?.find((one) => one.kind === kind)?.running ?? 0;
  return button(`${paused ? 'Resume' : 'Pause'} this kind…`, () => changeKind(queue, { kind, running, paused }), paused ? 'act' : 'act.primary');
}

/** Names the first few noisy tenants, and counts the others. @type {(queue: Queue) => Child[]} */
function noisyNames({ name, tenants, noisy }) {
  const links = tenants.filter((tenant) => tenant.noisy).slice(0, TENANTS_NAMED).map((tenant) => tenantLink(name, tenant.key));
  const others = noisy.tenants - links.length;
  const names = others > 0 ? [...links, plural(others, links.length ? 'more tenant' : 'tenant')] : links;
  return names.flatMap((one, i) => [i > 0 && (i === names.length - 1 ? ' and ' : ', '), one]);
}

/** Says who is noisy, and what that means for the others. @type {(queue: Queue, ...lead: Child[]) => HTMLElement} */
function tenantVerdict(queue, ...lead) {
  const { noisy, quiet } = queue;
  const only = noisy.tenants === 1 && queue.tenants.find((tenant) => tenant.noisy);
  const who = [...noisyNames(queue), noisy.tenants === 1 ? ' is' : ' are'];
  const time = noisy.work?.time_share ?? 0;
  const shared = queue.share_by === 'cost' ? `${percent(noisy.work?.cost_share ?? 0)} of the cost` : `${percent(noisy.share)} of the deliveries`;
  const used = time >= noisy.fair_share || queue.share_by === 'time' ? `${percent(time)} of the worker time` : shared;
  const remedies = queue.slot_remedies ? ` If slow jobs hold the slots, ${queue.slot_remedies}.` : '';
  const others = quiet.deliveries
    ? ` Quiet tenants wait ${span(quiet.waited_seconds)} on average.`
    : quiet.waiting > 0 && queue.window_seconds > 0 && ` Quiet tenants have ${count(quiet.waiting)} waiting, and none started in the last seconds.${remedies}`;
  const figures = ` noisy: ${count(noisy.waiting)} waiting and ${used} (fair share: ${percent(noisy.fair_share)}).`;
  const action = only && button('Change this tenant…', () => changeTenant(queue, only), 'act.primary');
  return banner('verdict.warn', `${queue.name} tenant ${only ? only.key : ''}`, [...lead, ...who, figures, others], action);
}

/** Names the kind that explains the queue's trouble, unless it is paused already, or else the noisy tenants. @type {(queue: Queue, lead?: () => Child[]) => HTMLElement[]} */
export function verdicts(queue, lead) {
  const { culprit, noisy } = queue;
  const tenants = noisy.tenants > 0 && (!culprit || culprit.one_tenant) ? [tenantVerdict(queue, ...lead?.() ?? [])] : [];
  if (!culprit || isPaused(queue, culprit.kind)) return tenants;
  const says = visible(lead ? culprit.says : culprit.says[0].toUpperCase() + culprit.says.slice(1));
  return [banner('verdict.warn', `${queue.name} kind ${culprit.kind}`, [...lead?.() ?? [], `${says}.`], kindButton(queue, culprit.kind)), ...tenants];
}

/** Returns one banner for each paused kind. The leader counts only the jobs whose turn has come. @type {(queue: Queue, now: string) => HTMLElement[]} */
export const pausedKindNotices = (queue, now) => (queue.paused_kinds ?? []).map((pause) => {
  const waiting = queue.held_back.find((limit) => limit.kind === pause.kind)?.waiting;
  const words = pauseSentence(`The kind ${pause.kind}`, pause, now).replace(/[^.!?]$/, '$&.') + (waiting ? ` It holds back at least ${plural(waiting, 'job')}.` : '');
  return banner('notice', `kind ${pause.kind}`, [visible(words)], kindButton(queue, pause.kind));
});
