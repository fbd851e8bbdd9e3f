/**
 * @typedef {object} Upload
 * @property {string} id
 * @property {string} state
 * @property {number | null} place
 * @property {string | null} expected_at
 * @property {object[]} steps
 * @property {object[]} waiting_for
 * @property {{ title: string, summary: string } | null} output
 */

const TENANTS = ['acme', 'globex', 'initech', 'hooli', 'stark', 'wayne'];
const STEPS = 4; // three calls and the approval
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
  if (output) return output.summary || `${output.title} (not approved)`;
  if (place === null) return state;
  const seconds = expected && Math.max(1, Math.round((Date.parse(expected) - Date.now()) / 1000));
  return `number ${place + 1} in line${seconds ? `, starts in about ${seconds} s` : ''}`;
}

/** @type {(label: string, action: () => Promise<unknown>) => HTMLElement} */
function button(label, action) {
  return Object.assign(element('button', label), { onclick: () => action().then(() => complain(''), complain) });
}

/** @type {(url: string, upload: Upload) => HTMLElement} */
function row(url, upload) {
  const bar = Object.assign(element('progress'), { max: STEPS, value: upload.output ? STEPS : upload.steps.length });
  if (upload.waiting_for.length === 0) return element('li', bar, ' ', detail(upload));
  const approve = button('Approve', () => call('POST', `${url}/${upload.id}/approve`));
  return element('li', bar, ' ', approve, ' ', button('Decline', () => call('POST', `${url}/${upload.id}/decline`)));
}

/**
 * Replaces only the rows that have changed, so that a button keeps the focus and loses no click.
 * @type {(list: HTMLElement, url: string, uploads: Upload[]) => void}
 */
function showRows(list, url, uploads) {
  uploads.forEach((upload, i) => {
    const [shown, fresh] = [list.children[i], Object.assign(row(url, upload), { id: upload.id })];
    if (!shown) list.append(fresh);
    else if (!shown.isEqualNode(fresh)) shown.replaceWith(fresh);
  });
  while (list.children.length > uploads.length) list.lastChild?.remove();
}

/** @type {(url: string, count: number) => HTMLElement} */
function uploadButton(url, count) {
  return button(`Upload ${count}`, async () => {
    for (let i = 0; i < count; i++) await call('POST', url, document.querySelector('textarea')?.value);
  });
}

/** @type {(url: string) => Promise<void>} */
async function approveAll(url) {
  for (const upload of await call('GET', url)) if (upload.waiting_for.length > 0) await call('POST', `${url}/${upload.id}/approve`);
}

for (const tenant of TENANTS) {
  const url = `/tenants/${tenant}/documents`;
  const list = element('ol');
  const buttons = [uploadButton(url, 1), ' ', uploadButton(url, 20), ' ', button('Approve all', () => approveAll(url))];
  document.querySelector('main')?.append(element('section', element('h2', tenant), ...buttons, list));
  watch(url, (uploads) => showRows(list, url, uploads));
}

watch('/bill', ({ calls, tokens, refused }) => {
  const repeated = Object.values(calls).filter((count) => count > 1).length;
  document.querySelector('#bill')?.replaceChildren(`Tokens billed: ${tokens}. Steps paid again: ${repeated}. Answers with 429: ${refused}.`);
});

export {};
