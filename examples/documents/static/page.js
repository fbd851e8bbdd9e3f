/**
 * @typedef {object} Upload
 * @property {string} state
 * @property {number | null} place
 * @property {string | null} expected_at
 * @property {string[]} steps
 * @property {{ title: string } | null} output
 */

const TENANTS = ['acme', 'globex', 'initech', 'hooli', 'stark', 'wayne'];
const STEPS = 3;
const REFRESH = 1000; // ms

/** @type {(tag: string, ...children: (string | Node)[]) => HTMLElement} */
function element(tag, ...children) {
  const made = document.createElement(tag);
  made.append(...children);
  return made;
}

/** @param {unknown} problem */
const complain = (problem) => document.querySelector('[role=alert]')?.replaceChildren(`${problem}`);

/** @type {(method: string, url: string, body?: string) => Promise<any>} */
async function call(method, url, body) {
  const response = await fetch(url, { method, body });
  const answer = await response.json();
  if (!response.ok) throw new Error(answer.error);
  return answer;
}

/** @type {(url: string, show: (answer: any) => void) => void} */
function watch(url, show) {
  call('GET', url).then(show, complain).finally(() => setTimeout(watch, REFRESH, url, show));
}

/** @param {Upload} upload */
function detail({ state, place, expected_at: expected, output }) {
  if (output) return output.title;
  if (place === null) return state;
  const seconds = expected && Math.max(1, Math.round((Date.parse(expected) - Date.now()) / 1000));
  return `number ${place + 1} in line${seconds ? `, starts in about ${seconds} s` : ''}`;
}

/** @param {Upload} upload */
function row(upload) {
  const bar = Object.assign(element('progress'), { max: STEPS, value: upload.output ? STEPS : upload.steps.length });
  return element('li', bar, ' ', detail(upload));
}

/** @type {(url: string, count: number) => HTMLElement} */
function uploadButton(url, count) {
  const send = async () => {
    for (let i = 0; i < count; i++) await call('POST', url, document.querySelector('textarea')?.value);
  };
  return Object.assign(element('button', `Upload ${count}`), { onclick: () => send().then(() => complain(''), complain) });
}

for (const tenant of TENANTS) {
  const url = `/tenants/${tenant}/documents`;
  const list = element('ol');
  document.querySelector('main')?.append(element('section', element('h2', tenant), uploadButton(url, 1), ' ', uploadButton(url, 20), list));
  watch(url, (uploads) => list.replaceChildren(...uploads.map(row)));
}

watch('/bill', ({ calls, tokens, refused }) => {
  const repeated = Object.values(calls).filter((count) => count > 1).length;
  document.querySelector('#bill')?.replaceChildren(`Tokens billed: ${tokens}. Steps paid again: ${repeated}. Answers with 429: ${refused}.`);
});

export {};
