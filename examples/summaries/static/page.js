/**
 * @typedef {object} Job
 * @property {string} id
 * @property {string} state
 * @property {number | null} place
 * @property {string | null} held_back
 * @property {{ words: number } | null} progress
 * @property {{ summary: string, tokens: number } | null} output
 */

const TENANTS = { acme: 'premium', globex: 'free', initech: 'free' };
const REFRESH = 1000; // ms
/** @type {Record<string, string>} */
const REASONS = { snoozed: 'the provider said 429', cost_rate: 'out of tokens', in_flight: 'all slots of the plan are busy' };

/** @type {(tag: string, ...children: (string | Node)[]) => HTMLElement} */
function element(tag, ...children) {
  const made = document.createElement(tag);
  made.append(...children);
  return made;
}

/** @param {unknown} problem */
const complain = (problem) => document.querySelector('[role=alert]')?.replaceChildren(`${problem}`);

/** @type {(label: string, action: () => Promise<unknown>) => HTMLElement} */
function button(label, action) {
  const made = element('button', label);
  made.onclick = () => action().then(() => complain(''), complain);
  return made;
}

/** @type {(method: string, url: string, body?: string) => Promise<any>} */
async function call(method, url, body) {
  const response = await fetch(url, { method, body });
  const answer = await response.json();
  if (!response.ok) throw new Error(answer.error);
  return answer;
}

/** @param {Job} job */
function detail({ output, progress, place, held_back: rule }) {
  if (output) return `${output.summary} (${output.tokens} tokens)`;
  if (progress) return `${progress.words} words so far`;
  return [place && `number ${place} in line`, rule && (REASONS[rule] ?? rule)].filter(Boolean).join(', ');
}

/** @type {(job: Job, url: string) => HTMLElement} */
function row(job, url) {
  const open = ['waiting', 'running', 'retrying'].includes(job.state);
  return element('li', open ? button('Cancel', () => call('DELETE', `${url}/${job.id}`)) : '', element('b', job.state), ' ', detail(job));
}

for (const [tenant, plan] of Object.entries(TENANTS)) {
  const url = `/tenants/${tenant}/jobs`;
  const list = element('ol');
  const submitters = [1, 10].map((count) => button(`Submit ${count}`, async () => {
    for (let i = 0; i < count; i++) await call('POST', url, document.querySelector('textarea')?.value);
  }));
  document.querySelector('main')?.append(element('section', element('h2', `${tenant} (${plan})`), submitters[0], ' ', submitters[1], list));

  const refresh = () => call('GET', url)
    .then((/** @type {Job[]} */ jobs) => list.replaceChildren(...jobs.map((job) => row(job, url))), complain)
    .finally(() => setTimeout(refresh, REFRESH));
  refresh();
}

export {};
