// The agent that serves this page: its connection, workers, capsules, leases and peers.
/** @import { Status, View } from '../types.js' */
import { queueLink } from '../links.js';
import { badge, card, empty, facts, heading } from '../parts.js';
import { table } from '../table.js';
import { count, span, visible } from '../words.js';
import { workerJobsCard, workersCard } from './workers.js';

/** @type {(status: Status) => HTMLElement} */
const connection = ({ version, uptime_seconds: uptime, broker }) => facts({
  Version: version,
  Uptime: span(uptime),
  NATS: [broker.connected ? 'connected' : 'unreachable', broker.embedded ? 'embedded' : broker.url, broker.server].filter(Boolean).join(', '),
  Reconnects: count(broker.reconnects),
  'Last error': visible(broker.last_error ?? ''),
});

/** @type {(status: Status) => HTMLElement} */
const peerTable = ({ peers }) => table('peers', peers, [
  { name: 'Agent', kind: 'name', cell: (p) => visible(p.agent) },
  { name: 'Capsule', cell: (p) => [visible(p.capsule), p.failing && ' ', p.failing && badge('failing', 'bad')] },
  { name: 'Asks for jobs', cell: (p) => (p.demand ? 'yes' : 'no') },
  { name: 'Priority', cell: (p) => String(p.consumer_priority) },
  { name: 'Queues', kind: 'wide', cell: (p) => p.queues.join(', ') },
  { name: 'Heard', kind: 'num', cell: (p) => `${span(p.age_seconds)} ago` },
]);

/** @type {(status: Status) => View} */
export function agentView(status) {
  const rows = status.capsules.flatMap((c) => c.queues.map((q, i) => ({ c, q, first: i === 0 })));
  const leases = rows.filter(({ q }) => q.lease);
  return {
    title: status.agent,
    body: [
      heading([], status.agent, [badge(status.state, status.state === 'active' ? 'good' : 'warn')]),
      card('This agent', '', connection(status)),
      workersCard(),
      card('Capsules', "A capsule is a list of queues that workers take jobs from.", table('capsules', rows, [
        { name: 'Capsule', kind: 'name', cell: ({ c, first }) => first && [c.name, c.failing && ' ', c.failing && badge('failing', 'bad')] },
        { name: 'Queue', cell: ({ q }) => queueLink(q.name) },
        { name: 'Now', kind: 'wide', cell: ({ c, q }) => visible(q.why || (c.failing && 'its last attempts have all failed') || (c.in_flight || c.credit ? 'working' : 'no app asks for jobs')) },
        { name: 'Running', kind: 'num', cell: ({ c, first }) => first && `${count(c.in_flight)} of ${count(Math.min(Math.max(c.slots ?? Infinity, c.in_flight), c.concurrency))}` },
        { name: 'Credit', kind: 'num', cell: ({ c, first }) => first && count(c.credit) },
        { name: 'Delivered', kind: 'num', cell: ({ c, first }) => first && count(c.delivered) },
      ])),
      leases.length > 0 && card('Leases', 'Queues with a single active consumer. The fence number increases whenever another consumer takes over.', table('leases', leases, [
        { name: 'Queue', kind: 'name', cell: ({ q }) => queueLink(q.name) },
        { name: 'Holder', kind: 'wide', cell: ({ q }) => (q.lease_holder ? `${visible(q.lease_holder)}, for ${span(q.lease_age_seconds ?? 0)}` : 'nobody') },
        { name: 'Fence', kind: 'wide', cell: ({ q }) => String(q.fence ?? '–') },
        { name: 'This agent', kind: 'wide', cell: ({ c, q }) => `${q.lease?.replace('_', ' ')} (${c.name})` },
      ])),
      card('Peers', '', status.peers.length ? peerTable(status) : empty('No other agent serves these queues.')),
      workerJobsCard(),
    ],
  };
}
