// Search tries a text as an id, as a tenant, as a sequence and as a schedule, in every queue. For an operator, it also looks in payloads.
/** @import { Overview, Queue, View } from '../types.js' */
import { searchJobs, searchSchedules, searchTenants } from '../data.js';
import { h } from '../dom.js';
import { queueLink, queueURL, tenantLink } from '../links.js';
import { card, empty, heading, isOperator, notice } from '../parts.js';
import { table } from '../table.js';
import { visible } from '../words.js';
import { searchContents } from './contents.js';
import { jobTable } from './jobs.js';
import { schedulesCard } from './schedules.js';

/** @param {Queue} queue @param {string} text */
function searchQueue({ name: queue }, text) {
  const seq = /^#?(\d{1,18})$/.exec(text)?.[1];
  const byId = searchJobs({ queue, id: text });
  const bySeq = seq ? searchJobs({ queue, seq }) : undefined;
  const keys = searchTenants(queue, text);
  const schedules = searchSchedules(queue, text);
  return {
    schedules: schedules.value ?? { schedules: [] },
    answers: [byId, bySeq, keys, schedules].filter((answer) => answer !== undefined),
    jobs: [...(byId.value?.jobs ?? []), ...(bySeq?.value?.jobs ?? []).filter((job) => job.id !== text)],
    tenants: (keys.value ?? []).map((key) => ({ queue, key })),
    more: byId.value?.next && h('p', {}, h('a', { href: `${queueURL(queue)}/jobs?${new URLSearchParams({ id: text })}` }, `All jobs with this id in ${queue}`)),
    note: byId.value?.note && empty(`In ${queue}, ${byId.value.note}.`),
  };
}

/**
 * A link with a text searches no payloads: its text is in an address, and any other site could have made it.
 * @type {(overview: Overview, typed: string, fromBox: boolean) => View}
 */
export function searchView({ queues, at }, typed, fromBox) {
  const text = typed.trim();
  if (!text) return { title: 'Search', body: [heading([], 'Search'), empty("Type a job's id or sequence, a tenant or a schedule. An operator can also type a part of a payload.")] };
  const results = queues.map((queue) => searchQueue(queue, text));
  const answers = results.flatMap((result) => result.answers);
  const jobs = results.flatMap((result) => result.jobs);
  const tenants = results.flatMap((result) => result.tenants);
  const schedules = schedulesCard(results.map((result) => result.schedules), ['queue', 'tenant'], at);
  const nothing = jobs.length + tenants.length === 0 && !schedules && answers.every((answer) => answer.value);
  const contents = isOperator() && fromBox ? searchContents(queues, text, at) : undefined;
  return {
    title: 'Search', // the browser's history keeps titles
    body: [
      heading([], `Results for “${visible(text)}”`),
      ...[...new Set(answers.map((answer) => answer.error))].map((error) => error && notice(error, 'bad')),
      jobs.length > 0 && card('Jobs', '', jobTable(jobs, at, { ofAnyQueue: true }), ...results.map((result) => result.more)),
      tenants.length > 0 && card('Tenants', '', table('matches', tenants, [
        { name: 'Tenant', kind: 'name', cell: (t) => tenantLink(t.queue, t.key) },
        { name: 'Queue', cell: (t) => queueLink(t.queue) },
      ], (t) => ({ 'data-row': `${t.queue} ${t.key}` }))),
      schedules,
      answers.some((answer) => !answer.value && !answer.error) && empty('Searching…'),
      nothing && (contents?.none ?? true) && card('Nothing found', 'An id must match exactly.', ...results.map((result) => result.note)),
      contents?.card ?? empty(isOperator() ? 'To search in payloads too, press Enter in the search box.' : 'Only an operator can search in payloads.'),
    ],
  };
}
