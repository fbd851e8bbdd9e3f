// What a tenant holds of each store that it shares with the others.
/** @import { Amount, Holding } from '../types.js' */
import { h } from '../dom.js';
import { badge, card, facts } from '../parts.js';
import { count, percent } from '../words.js';

/** @type {Record<string, string>} */
const STORES = {
  jobs: 'Jobs', delayed: 'Delayed jobs', dead_letters: 'Dead letters', steps: 'Steps', retrying: 'Asleep or retrying', history: 'History',
};
const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];

/** @type {(bytes: number) => string} */
function size(bytes) {
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), UNITS.length - 1);
  return `${(bytes / 1024 ** power).toFixed(power ? 1 : 0)} ${UNITS[power]}`;
}

/** Returns the fraction of the limit that is nearest to being reached. @type {(amount: Amount, limit: Amount) => number} */
const fraction = (amount, limit) => Math.max(limit.count && amount.count / limit.count, limit.bytes && amount.bytes / limit.bytes);

/** @type {(holding: Holding) => HTMLElement} */
function holdingState({ held, used, limit, at_share: atShare }) {
  const own = held.bytes ? `${count(held.count)} (about ${size(held.bytes)})` : count(held.count);
  const part = limit.count || limit.bytes ? `${percent(fraction(held, limit))} of the store, which is ${percent(fraction(used, limit))} full` : 'the store has no limit';
  return h('span', {}, `${own}: ${part} `, atShare && badge('at its share', 'bad'));
}

/** @type {(holdings: Holding[]) => HTMLElement} */
export const storageCard = (holdings) => card('Storage', 'A tenant may hold as much of a store as is still free.',
  facts(Object.fromEntries(holdings.map((holding) => [STORES[holding.store] ?? holding.store, holdingState(holding)]))));
