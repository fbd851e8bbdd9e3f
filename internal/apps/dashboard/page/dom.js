// Views build their elements anew for each overview. patch carries the differences over, so focus, selection and scrolling survive.
/** @import { Child } from './types.js' */
import { Chart } from './chart.js';

/**
 * Builds an element from a name with classes, such as "p.notice.bad". Strings become text, never HTML.
 * @param {string} name
 * @param {Record<string, string>} [attributes]
 * @param {Child[]} children
 * @returns {HTMLElement}
 */
export function h(name, attributes = {}, ...children) {
  const [tag, ...classes] = name.split('.').filter(Boolean);
  const node = document.createElement(tag);
  node.classList.add(...classes);
  for (const [attribute, value] of Object.entries(attributes)) node.setAttribute(attribute, value);
  for (const child of children) if (child) node.append(child);
  return node;
}

/** @type {(id: string) => HTMLElement} */
export const byId = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/** Asks for the current view to be built again. @type {() => boolean} */
export const redraw = () => dispatchEvent(new Event('redraw'));

/** A node is reused only for the same thing: a button under the pointer never turns into another tenant's. @type {(node: Node) => string} */
const identity = (node) => (node instanceof HTMLElement
  ? JSON.stringify([node.nodeName, node.className, node.id, node.dataset.key, node.dataset.row, node.dataset.label])
  : '');

/**
 * Makes the children of one element equal to those of another, which is used up.
 * @param {HTMLElement} shown
 * @param {HTMLElement} wanted
 */
export function patch(shown, wanted) {
  /** @type {Map<string, ChildNode[]>} */
  const spare = new Map();
  for (const node of shown.childNodes) {
    const name = identity(node);
    spare.set(name, [...(spare.get(name) ?? []), node]);
  }
  const children = [...wanted.childNodes].map((next) => {
    const old = spare.get(identity(next))?.shift();
    if (old) update(old, next);
    return old ?? next;
  });
  for (const node of [...spare.values()].flat()) node.remove();
  children.forEach((node, i) => {
    // An element that is moved loses the focus, so the others move around it.
    if (node.contains(document.activeElement)) while (shown.childNodes[i] !== node) shown.childNodes[i].remove();
    else if (shown.childNodes[i] !== node) shown.insertBefore(node, shown.childNodes[i] ?? null);
  });
}

/** @type {(old: Node, next: Node) => void} */
function update(old, next) {
  if (old instanceof Chart && next instanceof Chart) {
    old.show(next.spec);
  } else if (old instanceof HTMLElement && next instanceof HTMLElement) {
    for (const name of old.getAttributeNames()) if (!next.hasAttribute(name)) old.removeAttribute(name);
    for (const { name, value } of next.attributes) {
      if (old.getAttribute(name) === value) continue;
      if (name === 'style') old.style.cssText = value; // the page's policy forbids setting the attribute
      else old.setAttribute(name, value);
    }
    old.onclick = next.onclick;
    if (old instanceof HTMLInputElement && next instanceof HTMLInputElement) old.checked = next.checked; // after a click, the attribute no longer sets it
    patch(old, next);
  } else if (old.nodeValue !== next.nodeValue) {
    old.nodeValue = next.nodeValue;
  }
}
