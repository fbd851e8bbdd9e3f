// Keeps the reader's place, which is the focus and the scroll position, while parts of a view come and go.
import { isAwaited } from './data.js';
import { byId } from './dom.js';

/** A control with the same data-focus can stand in for one that is gone, and else its card does. @typedef {{ control: HTMLElement, card?: string }} Place */

/** The place of a control that may come back with the answers that the view awaits. @type {Place | undefined} */
let awaited;
let listChanges = false;

/** Returns where the focus is. @type {() => Place | undefined} */
export function focusedPlace() {
  const control = document.activeElement;
  if (!(control instanceof HTMLElement) || control === document.body) return undefined;
  return { control, card: control.closest('.card')?.getAttribute('data-row') ?? undefined };
}

/** @type {(attribute: string, value?: string) => HTMLElement | null} */
const find = (attribute, value) => (value === undefined ? null : document.querySelector(`[${attribute}="${CSS.escape(value)}"]`));
/** @type {(place: Place) => HTMLElement} */
const nearest = ({ control, card }) => (control.checkVisibility() ? control : find('data-focus', control.dataset.focus) ?? find('data-row', card) ?? byId('view'));

/** Puts the focus back on a place, or as near as possible. @type {(place?: Place) => void} */
export const returnTo = (place) => (place ? nearest(place) : byId('view')).focus({ preventScroll: true });

/** While one list replaces another, the page keeps its height, because a shorter page would scroll by itself. @type {(hold: boolean) => void} */
export function holdHeight(hold) {
  const view = byId('view');
  view.style.minHeight = hold ? `${innerHeight - view.getBoundingClientRect().top}px` : '';
  document.body.style.overflowAnchor = hold ? 'none' : ''; // or the browser follows the footer upwards while the list is empty
  listChanges = hold;
  awaited = undefined;
}

/** Changes the page, and moves the focus on if its control disappears. @type {(change: () => void) => void} */
export function keepingPlace(change) {
  const place = awaited ?? focusedPlace();
  change();
  if (place && !place.control.isConnected) returnTo(place);
  awaited = listChanges && isAwaited() && place && !place.control.isConnected ? place : undefined;
  if (!listChanges || isAwaited()) return;
  listChanges = false;
  const list = [...document.querySelectorAll('#view .card')].at(-1);
  if (list && list.getBoundingClientRect().top < 0) holdHeight(false); // a short list must not end above the window
}

for (const type of ['keydown', 'pointerdown']) addEventListener(type, () => { awaited = undefined; }); // the reader has moved on
