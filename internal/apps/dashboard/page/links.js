// The addresses of the views. Keys and ids go into the query: a browser would resolve a tenant named ".." in a path.
/** @import { Job } from './types.js' */
import { h } from './dom.js';
import { ROOT } from './root.js';
import { abridged, keyName, visible } from './words.js';

const LONGEST_NAME = 48;

/** @type {(queue: string) => string} */
export const queueURL = (queue) => `${ROOT}/queues/${encodeURIComponent(queue)}`;
/** @type {(queue: string, seq: number) => string} */
export const jobURL = (queue, seq) => `${queueURL(queue)}/jobs/${seq}`;
/** The list of the retries that a framework has scheduled, for one tenant or for all. @type {(queue: string, key?: string) => string} */
export const retriesURL = (queue, key) => `${queueURL(queue)}/${key === undefined ? 'jobs?' : `tenant?${new URLSearchParams({ key })}&`}state=delayed&retries=true`;

/** @type {(href: string, name: string) => HTMLElement} */
const link = (href, name) => h('a', { href, title: name }, h('bdi', {}, abridged(name, LONGEST_NAME)));
/** @type {(queue: string) => HTMLElement} */
export const queueLink = (queue) => link(queueURL(queue), queue);

/** The link is never reused for another tenant. @type {(queue: string, key: string) => HTMLElement} */
export function tenantLink(queue, key) {
  const node = link(`${queueURL(queue)}/tenant?${new URLSearchParams({ key })}`, keyName(key));
  node.dataset.row = `tenant ${key}`;
  return node;
}

/** A link to the jobs of a kind: within the list that is shown, or else to all of the queue's. @type {(queue: string, kind: string) => HTMLElement} */
export function kindLink(queue, kind) {
  const inList = [`${queueURL(queue)}/jobs`, `${queueURL(queue)}/tenant`].includes(location.pathname);
  return link(inList ? hereWith({ kind, after: '' }) : `${queueURL(queue)}/jobs?${new URLSearchParams({ kind, state: 'all' })}`, visible(kind));
}

/** @type {(job: Pick<Job, 'id' | 'seq' | 'delayed'>) => string} */
export const jobName = (job) => visible(job.id || (job.seq ? `#${job.seq}` : job.delayed ?? ''));

/**
 * A delayed job has no sequence yet. Its address names the list that has it: that of its id, or else the one that is shown.
 * The results of a search have no address, so there it names the delayed jobs of the same tenant and kind.
 * @type {(job: Pick<Job, 'queue' | 'key' | 'id' | 'kind' | 'seq' | 'delayed'>) => HTMLElement}
 */
export function jobLink(job) {
  if (job.seq) return link(jobURL(job.queue, job.seq), jobName(job));
  const list = location.pathname === `${ROOT}/search` ? { key: job.key, ...(job.kind && { kind: job.kind }) } : location.search;
  const query = new URLSearchParams(job.id ? { id: job.id, key: job.key } : list);
  if (!job.id && !query.has('state')) query.set('state', 'delayed');
  query.set('handle', job.delayed ?? '');
  return link(`${queueURL(job.queue)}/delayed?${query}`, jobName(job));
}

/** Returns the current address with other parameters; an empty one is removed. @type {(changes: Record<string, string>) => string} */
export function hereWith(changes) {
  const url = new URL(location.href);
  for (const [name, value] of Object.entries(changes)) {
    if (value) url.searchParams.set(name, value);
    else url.searchParams.delete(name);
  }
  return url.pathname + url.search;
}

/** Shows another view without loading the page again, which would empty the charts. @type {(url: string, state?: { typed: string, id: number }) => void} */
export function go(url, state) {
  const from = location.pathname;
  history.pushState(state, '', url);
  if (from !== location.pathname) scrollTo(0, 0);
  dispatchEvent(new PopStateEvent('popstate'));
}
