// What a browser may do that opened the link of fairlead dashboard. The calls are those of the admin socket.
/** @import { Choice, Profile, Queue, Tenant } from './types.js' */
import { findProfileOnce, refusal } from './data.js';
import { open, step } from './dialog.js';
import { ROOT } from './root.js';
import { localTime } from './times.js';
import { abridged, count, keyName, plural, visible } from './words.js';

export const STEPS_DELETED = 'steps_deleted';
const LONGEST_REASON = 256; // bytes; see api.MaxPauseReason

/** What a page knows of a tenant. @typedef {{ key: string } & Partial<Profile & Tenant>} Known */
/** @typedef {(queue: Queue, tenant: Known, name: string) => Choice} TenantChoice */

/** The error of a request that may have been carried out. */
export class NoAnswer extends Error {}

/** The error of a request that the agent has refused. */
export class Refusal extends Error {
  /** @param {string} reply the body of the answer */
  constructor(reply) {
    super(refusal(reply));
    this.reply = reply;
  }

  /** Whether a dead letter has lost its steps, so that only a restart can retry it. */
  get needsRestart() {
    return this.reply.includes(`"code":"${STEPS_DELETED}"`);
  }
}

/** Returns what the agent answers, and throws what it says when it refuses. @type {(method: string, path: string, body?: object) => Promise<any>} */
export const call = async (method, path, body) => {
  const lost = () => {
    throw new NoAnswer(method === 'GET' ? 'The agent does not answer.' : 'The agent’s answer did not arrive, so the outcome is unknown.');
  };
  const answer = await fetch(`${ROOT}/v1/queues/${path}`, { method, body: body && JSON.stringify(body) }).catch(lost);
  const reply = await answer.text().catch(lost);
  if (answer.ok) return reply && Promise.resolve(reply).then(JSON.parse).catch(lost); // a proxy can answer with its own page
  if (answer.status >= 500 && refusal(reply) === reply.trim()) lost(); // the agent fails in JSON, so this is a proxy's page
  throw new Refusal(reply);
};

/** Puts a name into a path. Browsers take one or two dots for a folder, and would ask for something else. @type {(name: string, what: string) => string} */
const segment = (name, what) => {
  if (name === '.' || name === '..') throw new Error(`A browser cannot send this ${what}’s name: use the command line.`);
  return encodeURIComponent(name);
};
/** @type {(queue: string, key: string) => string} */
const keyPath = (queue, key) => `${queue}/keys/${segment(key, 'tenant')}`;

/** Puts a dead letter back, and returns the sequence of the new job. @type {(queue: string, seq?: number, restart?: boolean) => Promise<number | undefined>} */
export const retryOne = async (queue, seq, restart = false) => {
  const done = await call('POST', `${queue}/dead/retry`, { seqs: [seq], restart });
  if (done.failed.length) throw new Error(done.failed[0].error.message);
  return done.jobs?.[0]?.seq;
};

const REASON = { id: 'reason', label: 'Reason for the pause (optional)' };

/** Returns the choice that pauses or resumes. It gets the text of the field REASON. @type {(path: () => string, paused: unknown, says: string, query?: Record<string, string>) => Choice} */
const pause = (path, paused, says, query = {}) => [paused ? 'Resume' : 'Pause', async (typed) => {
  const reason = paused ? '' : typed;
  const size = new Blob([reason]).size;
  if (size > LONGEST_REASON) throw new Error(`Use a shorter reason: it may have ${LONGEST_REASON} bytes, and this one has ${count(size)}.`);
  await call('POST', `${path()}/${paused ? 'resume' : 'pause'}?${new URLSearchParams({ ...query, ...(reason && { reason }) })}`);
  return says;
}];
/** @type {(path: () => string, name: string, paused?: boolean) => Choice} */
const pauseOf = (path, name, paused) => pause(path, paused, `${name} is ${paused ? 'not paused any more' : 'paused, for all agents'}.`);

/** @type {(queue: Queue) => unknown} */
export const changeQueue = (queue) => open({
  title: `Queue ${queue.name}`,
  facts: { waiting: count(queue.waiting), running: count(queue.in_flight) },
  field: queue.paused ? undefined : REASON,
  choices: [pauseOf(() => queue.name, queue.name, queue.paused)],
});

/** @type {(queue: Queue, kind: { kind: string, running: number, paused?: boolean }) => unknown} */
export const changeKind = (queue, { kind, running, paused = false }) => open({
  title: `Kind ${visible(kind)} of ${queue.name}`,
  facts: { running: count(running) },
  field: paused ? undefined : REASON,
  choices: [pauseOf(() => `${queue.name}/kinds/${segment(kind, 'kind')}`, visible(kind), paused)],
});

/** @type {(schedule: { queue: string, key: string, name: string, paused?: object }) => unknown} */
export const changeSchedule = ({ queue, key, name, paused }) => open({
  title: `Schedule ${visible(name)} of ${queue}`,
  facts: { tenant: keyName(key) },
  field: paused ? undefined : REASON,
  choices: [pause(() => `${queue}/schedules/${segment(name, 'schedule')}`, paused,
    `${visible(name)} ${paused ? 'is not paused any more. It continues with its next tick' : 'is paused. It publishes nothing until you resume it'}.`, { key })],
});

/** @type {TenantChoice} */
const setWeight = (queue, tenant, name) => step('Set its weight…', (panel) => panel.fill({
  title: panel.title,
  field: { id: 'weight', label: 'Weight, from 0.001 to 1000. Leave it empty to remove the override.', value: String(tenant.weight ?? '') },
  choices: [['Set the weight', async (typed) => {
    const weight = Number(typed);
    if (typed && !(/^[\d.]+$/.test(typed) && weight >= 0.001 && weight <= 1000)) {
      throw new Error('Use a number from 0.001 to 1000, with a point before the decimals, such as 1.5.');
    }
    const path = `${keyPath(queue.name, tenant.key)}/weight`;
    const now = typed ? await call('PUT', path, { weight }) : await call('DELETE', path);
    return `${name} has weight ${now.weight}.`;
  }]],
}));

/** @type {TenantChoice} */
const assignPlan = (queue, { key }, name) => step('Assign a plan…', (panel) => panel.load(async () => {
  const { value: profile, error } = await findProfileOnce(queue.name, key);
  if (!profile) throw new Error(error);
  if (!profile.plans) return { title: panel.title, says: `The queue ${queue.name} has no plans. Define them under "plans" in its configuration.` };
  return {
    title: panel.title,
    field: { id: 'plan', label: `Plan: ${profile.plans.join(', ')}. Leave it empty to remove the assignment.`, value: profile.plan },
    choices: [['Assign the plan', async (plan) => {
      const path = `${keyPath(queue.name, key)}/plan`;
      const now = plan ? await call('PUT', path, { plan }) : await call('DELETE', path);
      return now.plan ? `${name} has the plan ${now.plan}.` : `${name} has no plan.`;
    }]],
  };
}));

/** @type {TenantChoice} */
const unsnooze = (queue, tenant, name) => ['End its snooze', async () => {
  const done = await call('POST', `${keyPath(queue.name, tenant.key)}/resume`);
  return done.note ?? `${name} is not snoozed any more.`;
}];

/** @type {TenantChoice} */
const erase = (queue, tenant, name) => ['Erase…', async () => {
  const question = `Erase ${name} from ${queue.name}, with its jobs, dead letters, history and settings? This cannot be undone.`;
  if (!confirm(`${question}\n\nIts schedules in the configuration file go on publishing jobs, until you remove them there.`)) return '';
  const done = await call('POST', `${keyPath(queue.name, tenant.key)}/erase`);
  const removed = `${plural(done.waiting + done.running, 'job')} and ${plural(done.dead, 'dead letter')}`;
  const kept = done.payloads_remain ? ' The payloads of its done jobs are hidden now, but their bytes stay until then, and in backups.' : '';
  return `${name} is erased, with ${removed}. Its data will be gone from NATS by ${localTime(done.gone_by)}.${kept}`;
}];

/** @type {(queue: Queue, key: string) => void} */
export const resumeTenant = (queue, key) => {
  const name = abridged(keyName(key), 40);
  open({ title: `Tenant ${name} of ${queue.name}`, choices: [pauseOf(() => keyPath(queue.name, key), name, true)] });
};

/** @type {(queue: Queue, tenant: Known) => void} */
export const changeTenant = (queue, tenant) => {
  const name = abridged(keyName(tenant.key), 40);
  const known = 'weight' in tenant; // a tenant without figures may be paused or not
  /** @type {Choice[]} */
  const choices = [
    ...(known ? [tenant.paused] : [false, true]).map((paused) => pauseOf(() => keyPath(queue.name, tenant.key), name, paused)),
    setWeight(queue, tenant, name),
    ['Cancel its jobs…', async () => {
      if (!confirm(`Cancel all jobs of ${name} in ${queue.name}, including running ones? This cannot be undone.`)) return '';
      const done = await call('POST', `${queue.name}/cancel`, { key: tenant.key });
      return `Cancelled ${plural(done.waiting, 'waiting job')} and ${count(done.running)} running.`;
    }],
    assignPlan(queue, tenant, name),
    ...((tenant.held_back ?? queue.held_back).some((limit) => limit.because === 'snoozed' && limit.key === tenant.key) && !tenant.paused ? [unsnooze(queue, tenant, name)] : []),
    erase(queue, tenant, name),
  ];
  const facts = known ? { waiting: count(tenant.waiting ?? 0), running: count(tenant.in_flight ?? 0), weight: String(tenant.weight) } : undefined;
  open({ title: `Tenant ${name} of ${queue.name}`, facts, field: tenant.paused ? undefined : REASON, choices });
};
