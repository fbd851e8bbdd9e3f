// Elements and words of the page. Whatever comes from the agent is set as text or as a number, never as HTML: tenants' keys are what
// anybody who may publish wrote.

// ---- elements

/** @type {(tag: string, attributes?: Record<string, string>, ...children: (Node | string)[]) => HTMLElement} */
export const el = (tag, attributes = {}, ...children) => {
  const node = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value);
  node.append(...children);
  return node;
};
/** @type {(node: Node, value: string) => void} */
export const text = (node, value) => { if (node.textContent !== value) node.textContent = value; };

// ---- words

const whole = new Intl.NumberFormat('en');
/** @type {(n: number) => string} */
export const count = (n) => whole.format(n);
/** @type {(n: number, one: string) => string} */
export const plural = (n, one) => `${count(n)} ${one}${n === 1 ? '' : 's'}`;
/** @type {(n: number) => string} */
export const rate = (n) => (n === 0 ? '0' : n < 10 ? n.toFixed(1) : count(Math.round(n)));
/** @type {(p: number) => string} */
export const percent = (p) => (p > 0 && p < 0.001 ? '<0.1' : (100 * p).toFixed(p > 0 && p < 0.1 ? 1 : 0)) + ' %';
/** @type {(s: number) => string} */
export const roughly = (s) => {
  if (s < 0) return '–';
  if (s < 0.001) return '<1 ms';
  if (s < 1) return `${Math.round(s * 1000)} ms`;
  if (s < 10) return `${s.toFixed(1)} s`;
  if (s < 120) return `${Math.round(s)} s`;
  if (s < 7200) return `${Math.round(s / 60)} min`;
  if (s < 172800) return `${Math.round(s / 3600)} h`;
  return `${Math.round(s / 86400)} d`;
};
/** Adds a second unit from two minutes on, so that long runs can be compared. @type {(s: number) => string} */
export const span = (s) => {
  if (s < 120) return roughly(s);
  const [size, large, ratio, small] = s < 7200 ? [1, 'min', 60, 's'] : s < 172800 ? [60, 'h', 60, 'min'] : [3600, 'd', 24, 'h'];
  const n = Math.round(s / size);
  return `${Math.floor(n / ratio)} ${large}${n % ratio ? ` ${n % ratio} ${small}` : ''}`;
};
/** What cannot be seen is named: a key can be made of spaces and marks that turn text around. @type {(s: string) => string} */
export const visible = (s) => s.replace(/[\p{Cc}\p{Cf}\p{Co}\p{Cn}\u2028\u2029]/gu, (c) => `\\u{${c.codePointAt(0)?.toString(16)}}`);
/** @type {(key: string) => string} */
export const keyName = (key) => (key === '' ? '(unkeyed)' : visible(key));
/** @type {(s: string, n: number) => string} */
export const short = (s, n) => { const all = Array.from(s); return all.length > n ? all.slice(0, n - 1).join('') + '…' : s; };
/** Shortens a name in its middle, because names often differ only at their end. @type {(s: string, n: number) => string} */
export const abridged = (s, n) => {
  const all = Array.from(s);
  return all.length > n ? `${all.slice(0, Math.ceil(n / 2) - 1).join('')}…${all.slice(-Math.floor(n / 2)).join('')}` : s;
};
