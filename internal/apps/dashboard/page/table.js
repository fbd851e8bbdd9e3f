// Tables that can be sorted. On a phone the style sheet turns each row into a block, with the column names as labels.
/** @import { Child } from './types.js' */
import { h, redraw } from './dom.js';
import { button } from './parts.js';

/**
 * @template T
 * @typedef {object} Column
 * @property {string} name
 * @property {(row: T) => Child | Child[]} cell
 * @property {string} [kind] classes: num, name, tenant, wide, act, or minor for a column that phones leave out
 * @property {(row: T) => number | string} [sort]
 * @property {{ active: boolean, toggle: () => void }} [ranking] an order that the agent makes, the largest first, of more rows than the table has
 */

/** The chosen order of each table. @type {Map<string, { by: string, up: boolean }>} */
const orders = new Map();

/** @type {<T>(name: string, value: (row: T) => number, format: (n: number) => string, kind?: string) => Column<T>} */
export const figure = (name, value, format, kind = '') => ({ name, kind: `num.${kind}`, sort: value, cell: (row) => format(value(row)) });

/** It gets the focus back when the list in its new order has arrived. @type {(name: string, toggle: () => void) => HTMLElement} */
function rankingButton(name, toggle) {
  const node = button(name, toggle, 'sort');
  node.dataset.focus = `rank by ${name}`;
  return node;
}

/** Clicks go through the natural order, its reverse, and the agent's order. @type {<T>(id: string, column: Column<T>) => HTMLElement} */
function head(id, { name, kind = '', sort, ranking }) {
  if (ranking) return h(`th.${kind}`, { scope: 'col', 'aria-sort': ranking.active ? 'descending' : 'none' }, rankingButton(name, ranking.toggle));
  if (!sort) return h(`th.${kind}`, { scope: 'col' }, name);
  const order = orders.get(id);
  const natural = kind === 'name';
  const click = () => {
    if (order?.by !== name) orders.set(id, { by: name, up: natural });
    else if (order.up === natural) orders.set(id, { by: name, up: !natural });
    else orders.delete(id);
    redraw();
  };
  const direction = order?.up ? 'ascending' : 'descending';
  return h(`th.${kind}`, { scope: 'col', 'aria-sort': order?.by === name ? direction : 'none' }, button(name, click, 'sort'));
}

/**
 * @template T
 * @param {string} id
 * @param {T[]} rows
 * @param {Column<T>[]} columns
 * @param {(row: T) => Record<string, string>} [identify] the data-key or data-row that tells a row from the others
 * @returns {HTMLElement}
 */
export function table(id, rows, columns, identify = () => ({})) {
  const order = orders.get(id);
  const value = columns.find((column) => column.name === order?.by)?.sort;
  const sign = order?.up ? 1 : -1;
  const sorted = value ? [...rows].sort((a, b) => sign * (Number(value(a) > value(b)) - Number(value(a) < value(b)))) : rows;
  return h('div.scroll', { id }, h('table', { 'aria-label': id },
    h('thead', {}, h('tr', {}, ...columns.map((column) => head(id, column)))),
    h('tbody', {}, ...sorted.map((row) => h('tr', identify(row),
      ...columns.map(({ name, kind = '', cell }) => h(`td.${kind}`, { 'data-label': name }, ...[cell(row)].flat())))))));
}
