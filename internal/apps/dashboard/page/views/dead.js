// A queue's dead letters: the groups of their errors, and a list to select from. The filters and the page are part of the address.
/** @import { Child, DeadGroup, DeadLetter, DeadSummary, Queue } from '../types.js' */
/** @import { Verb } from '../repairs.js' */
import { findDeadGroups, findDeadLetters, forget } from '../data.js';
import { h, redraw } from '../dom.js';
import { go, hereWith, jobLink, queueURL, tenantLink } from '../links.js';
import { between, button, card, empty, isOperator, isViewer, nextPage, notice, pager, tab } from '../parts.js';
import { openDead } from '../payloads.js';
import { groupError, repairGroup, repairSelection } from '../repairs.js';
import { figure, table } from '../table.js';
import { count, plural, short, visible } from '../words.js';
import { errorLine, kindColumn } from './jobs.js';

const PERIODS = { 'all time': '', 'last hour': '1h', 'last day': '24h', 'last week': '7d' };
const GROUPS_SHOWN = '25';
const LETTERS_SHOWN = '50';
const LONGEST_ERROR = 160;

/** The sequences of the selected dead letters. It is emptied when the address changes. @type {Set<number>} */
const selected = new Set();
addEventListener('popstate', () => {
  selected.clear();
  const box = document.getElementById('error-filter'); // it keeps what was typed into it, also after the Back button
  if (box instanceof HTMLInputElement) box.value = new URLSearchParams(location.search).get('error') ?? '';
});

/** @type {(act: (verb: Verb) => unknown, suffix: string) => HTMLElement[]} */
const repairButtons = (act, suffix) => [button(`Retry${suffix}…`, () => act('Retry')), button(`Delete${suffix}…`, () => act('Delete'), 'act.danger')];

/** @type {(queue: string, groups: DeadGroup[], filters: Record<string, string>, now: string) => HTMLElement} */
const groupTable = (queue, groups, filters, now) => table('groups', groups, [
  { name: 'Error', kind: 'name.wide', cell: (g) => h('a', { href: hereWith({ group: g.id, after: '' }) }, h('bdi', {}, short(groupError(g), LONGEST_ERROR))) },
  { name: 'Kind', kind: 'wide', cell: (g) => h('bdi', {}, visible(g.kind) || '–') },
  figure('Count', (g) => g.count, count),
  { name: 'Tenants', kind: 'num', sort: (g) => g.tenants, cell: (g) => (g.tenants === 1 ? tenantLink(queue, g.keys[0]) : count(g.tenants)) },
  { name: 'First', kind: 'num', sort: (g) => Date.parse(g.first_at), cell: (g) => `${between(g.first_at, now)} ago` },
  { name: 'Last', kind: 'num', sort: (g) => Date.parse(g.last_at), cell: (g) => `${between(g.last_at, now)} ago` },
  { name: 'Act', kind: 'act.both', cell: (g) => repairButtons((verb) => repairGroup(verb, queue, { ...filters, group: g.id }), '') },
], (g) => ({ 'data-row': g.id }));

/** @type {(summary: DeadSummary) => string} */
function totals({ groups, groups_total: total, matched }) {
  const cut = total > groups.length ? ` The ${groups.length} largest are shown.` : '';
  return `${plural(matched, 'dead letter')} in ${plural(total, 'group')}, by kind and first line of the error, ignoring numbers and ids.${cut}`;
}

/** @type {(text: string) => HTMLElement} */
function errorFilter(text) {
  const label = 'Error contains…';
  const box = /** @type {HTMLInputElement} */ (h('input', {
    id: 'error-filter', type: 'search', value: text, placeholder: label, 'aria-label': label, autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false',
  }));
  const form = h('form', {}, box, h('button', {}, 'Filter'));
  form.onsubmit = (event) => {
    event.preventDefault();
    go(hereWith({ error: box.value, after: '' }));
  };
  return form;
}

function refresh() {
  forget();
  redraw();
}

/** @type {(queue: string, filters: Record<string, string>, now: string) => HTMLElement} */
function groupCard(queue, filters, now) {
  const { value: summary, error } = findDeadGroups(queue, { ...filters, max: GROUPS_SHOWN });
  const periods = Object.entries(PERIODS).map(([name, since]) => tab(hereWith({ since, after: '' }), name, since === (filters.since ?? '')));
  return card('Errors', summary?.matched ? totals(summary) : '',
    h('div.toolbar', {}, h('nav.chips', { 'aria-label': 'Period' }, ...periods), errorFilter(filters.error ?? ''), button('Refresh', refresh, '')),
    filters.group && h('p.hint', {}, 'Only this group is shown. ', h('a', { href: hereWith({ group: '', after: '' }) }, 'Show all groups')),
    error ? notice(error, 'bad') : !summary && empty('Counting…'),
    summary && (summary.matched ? groupTable(queue, summary.groups, filters, now) : empty(filters.error ? 'No dead letters match.' : 'No dead letters.')));
}

/** @type {(label: string, seqs: number[]) => HTMLElement} */
function checkbox(label, seqs) {
  const all = seqs.every((seq) => selected.has(seq));
  const box = h('input.act', { type: 'checkbox', 'aria-label': label, ...(all && { checked: '' }) });
  box.onclick = () => {
    for (const seq of seqs) selected[all ? 'delete' : 'add'](seq);
    redraw();
  };
  return box;
}

/** @type {(queue: Queue, letters: DeadLetter[], now: string) => Child[]} */
function selectableLetters(queue, letters, now) {
  const seqs = letters.map((d) => d.seq);
  const chosen = seqs.filter((seq) => selected.has(seq));
  const buttons = repairButtons((verb) => repairSelection(verb, queue.name, chosen), ' selected');
  for (const one of buttons) one.toggleAttribute('disabled', chosen.length === 0); // a button that appeared would move the rows
  return [
    h('div.toolbar.act', {},
      h('label', {}, checkbox('Select all on this page', seqs), chosen.length ? `${count(chosen.length)} selected` : 'Select all on this page'),
      h('div.choices', {}, ...buttons)),
    table('letters', letters, [
      { name: 'Job', kind: 'name', cell: (d) => [checkbox(`Select dead letter ${d.seq}`, [d.seq]), jobLink(d)] },
      ...kindColumn(letters),
      { name: 'Tenant', kind: 'tenant', cell: (d) => tenantLink(d.queue, d.key) },
      { name: 'Died', cell: (d) => `${between(d.died_at, now)} ago` },
      { name: 'Last error', kind: 'wide', cell: (d) => errorLine(d.last_error || d.reason.replace('_', ' ')) },
      { name: 'Act', kind: 'act', cell: (d) => button('Open', () => openDead(queue, d.seq)) },
    ], (d) => ({ 'data-row': String(d.seq) })),
  ];
}

/** @type {(queue: Queue, filters: Record<string, string>, after: string, now: string) => Child} */
function letterCard(queue, filters, after, now) {
  const { value: page, error } = findDeadLetters(queue.name, { ...filters, after, max: LETTERS_SHOWN });
  if (page?.dead.length === 0 && !after) return false;
  return card('Dead letters', 'The oldest first.',
    error ? notice(error, 'bad') : !page && empty('Looking…'),
    ...(page?.dead.length ? selectableLetters(queue, page.dead, now) : []),
    pager(
      after && h('a', { href: hereWith({ after: '' }) }, 'First page'),
      page?.next && nextPage(hereWith({ after: page.next }))));
}

/** Errors are the app's data, so only operators and viewers get the groups. @type {(queue: Queue, query: Record<string, string>, now: string) => Child[]} */
export function deadLetterCards(queue, { since, group, error, after = '' }, now) {
  if (!isOperator() && !isViewer()) {
    return [card('Errors', '', h('p.empty', {}, 'To see errors and to retry or delete jobs, open the link that fairlead dashboard prints. ',
      h('a', { href: `${queueURL(queue.name)}/jobs?state=dead` }, 'List the dead jobs')))];
  }
  const filters = { ...(since && { since }), ...(group && { group }), ...(error && { error }) };
  return [groupCard(queue.name, filters, now), letterCard(queue, filters, after, now)];
}
