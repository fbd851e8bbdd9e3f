// Picks the view for an address. The server answers the same addresses with index.html: see handler.go.
/** @import { Overview, View } from './types.js' */
import { empty, heading } from './parts.js';
import { ROOT } from './root.js';
import { agentView } from './views/agent.js';
import { jobView } from './views/job.js';
import { overviewView } from './views/overview.js';
import { queueDeadView, queueJobsView, queueView } from './views/queue.js';
import { searchView } from './views/search.js';
import { tenantView } from './views/tenant.js';

/** The last argument is the text of the search box, if that has led here. @type {(overview: Overview, url: URL, typed?: string) => View} */
export function viewOf(overview, url, typed) {
  const [, section, name, part, seq] = url.pathname.slice(ROOT.length).split('/');
  const query = Object.fromEntries(url.searchParams);
  if (section === '') return overviewView(overview);
  if (section === 'agent') return agentView(overview.status);
  if (section === 'search') return searchView(overview, typed ?? query.q ?? '', typed !== undefined);
  const queue = overview.queues.find((one) => encodeURIComponent(one.name) === name);
  if (!queue) return { title: 'No such queue', body: [heading([], 'No such queue'), empty(`This agent has no queue named ${name}.`)] };
  if (seq || part === 'delayed') return jobView(overview, queue, seq ? { seq } : query);
  if (part === 'tenant') return tenantView(overview, queue, { key: '', ...query });
  if (part === 'dead') return queueDeadView(overview, queue, query);
  return part === 'jobs' ? queueJobsView(overview, queue, query) : queueView(overview, queue);
}
