// Search tries a text as an id, as a tenant and as a sequence, in every queue.
/** @import { Overview, Queue, View } from '../types.js' */
import { findJobs, FRESH } from '../data.js';
import { h } from '../dom.js';
import { queueLink, queueURL, tenantLink } from '../links.js';
import { card, empty, heading, notice } from '../parts.js';
import { table } from '../table.js';
import { visible } from '../words.js';
import { jobTable } from './jobs.js';

/** @param {Queue} queue @param {string} text */
function searchQueue({ name: queue, tenants }, text) {
  const seq = /^#?(\d{1,18})$/.exec(text)?.[1];
  const byId = findJobs({ queue, id: text }, FRESH.slow);
  const bySeq = seq ? findJobs({ queue, seq }, FRESH.slow) : undefined;
  const keys = tenants.map((tenant) => tenant.key).filter((key) => key.toLowerCase().includes(text.toLowerCase()));
  // Listing a tenant's jobs costs the leader more than an id does, so it happens once.
  const byKey = keys.includes(text) ? undefined : findJobs({ queue, key: text }, Infinity);
  if (byKey?.value?.jobs.length) keys.unshift(text);
  return {
    answers: [byId, bySeq, byKey].filter((answer) => answer !== undefined),
    jobs: [...(byId.value?.jobs ?? []), ...(bySeq?.value?.jobs ?? []).filter((job) => job.id !== text)],
    tenants: keys.sort().map((key) => ({ queue, key })),
    more: byId.value?.next && h('p', {}, h('a', { href: `${queueURL(queue)}/jobs?${new URLSearchParams({ id: text })}` }, `All jobs with this id in ${queue}`)),
    note: byId.value?.note && empty(`In ${queue}, ${byId.value.note}.`),
  };
}

/** @type {(overview: Overview, typed: string) => View} */
export function searchView({ queues, at }, typed) {
  const text = typed.trim();
  if (!text) return { title: 'Search', body: [heading([], 'Search'), empty("Type a job's id or sequence, or a tenant.")] };
  const results = queues.map((queue) => searchQueue(queue, text));
  const answers = results.flatMap((result) => result.answers);
  const jobs = results.flatMap((result) => result.jobs);
  const tenants = results.flatMap((result) => result.tenants);
  const nothing = jobs.length + tenants.length === 0 && answers.every((answer) => answer.value);
  const title = `Results for “${visible(text)}”`;
  return {
    title,
    body: [
      heading([], title),
      ...[...new Set(answers.map((answer) => answer.error))].map((error) => error && notice(error, 'bad')),
      jobs.length > 0 && card('Jobs', '', jobTable(jobs, at), ...results.map((result) => result.more)),
      tenants.length > 0 && card('Tenants', '', table('matches', tenants, [
        { name: 'Tenant', kind: 'name', cell: (t) => tenantLink(t.queue, t.key) },
        { name: 'Queue', cell: (t) => queueLink(t.queue) },
      ], (t) => ({ 'data-row': `${t.queue} ${t.key}` }))),
      answers.some((answer) => !answer.value && !answer.error) && empty('Searching…'),
      nothing && card('Nothing found', 'An id must match exactly.', ...results.map((result) => result.note)),
    ],
  };
}
