// Elements and words of the page. Whatever comes from the agent is set as text or as a number, never as HTML: tenants' keys are what
// anybody who may publish wrote.

// ---- elements

export const el = (tag, attributes = {}, ...children) => {
  const node = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value);
  node.append(...children);
  return node;
};
export const text = (node, value) => { if (node.textContent !== value) node.textContent = value; };

// ---- words

const whole = new Intl.NumberFormat('en');
export const count = (n) => whole.format(n);
export const plural = (n, one) => `${count(n)} ${one}${n === 1 ? '' : 's'}`;
export const rate = (n) => (n === 0 ? '0' : n < 10 ? n.toFixed(1) : count(Math.round(n)));
export const percent = (p) => (p > 0 && p < 0.001 ? '<0.1' : (100 * p).toFixed(p > 0 && p < 0.1 ? 1 : 0)) + ' %';
export const span = (s) => {
  if (s < 0) return '–';
  if (s < 0.001) return '<1 ms';
  if (s < 1) return `${Math.round(s * 1000)} ms`;
  if (s < 10) return `${s.toFixed(1)} s`;
  if (s < 120) return `${Math.round(s)} s`;
  if (s < 7200) return `${Math.round(s / 60)} min`;
  if (s < 172800) return `${Math.round(s / 3600)} h`;
  return `${Math.round(s / 86400)} d`;
};
// What cannot be seen is named: a key can be made of spaces and marks that turn text around.
export const visible = (s) => s.replace(/[\p{Cc}\p{Cf}\p{Co}\p{Cn}\u2028\u2029]/gu, (c) => `\\u{${c.codePointAt(0).toString(16)}}`);
export const keyName = (key) => (key === '' ? '(unkeyed)' : visible(key));
export const short = (s, n) => { const all = Array.from(s); return all.length > n ? all.slice(0, n - 1).join('') + '…' : s; };
