// What a browser may do that opened the link of fairlead dashboard. The calls are those of the admin socket.
import { h } from './dom.js';
import { ROOT } from './root.js';
import { count, el, keyName, plural, short, text, visible } from './words.js';

const dialog = document.getElementById('act');
const [title, facts, payload, said, choices] = dialog.children;
const MOST_SHOWN = 20000; // characters of a payload

// call returns what the agent answers, and throws what it says when it refuses.
export const call = async (method, path, body) => {
  const answer = await fetch(`${ROOT}/v1/queues/${path}`, { method, body: body && JSON.stringify(body) });
  const reply = await answer.text();
  if (answer.ok) return reply && JSON.parse(reply);
  let why = reply;
  try { why = JSON.parse(reply).error.message; } catch { /* it is plain text */ }
  throw new Error(why);
};

// keyPath names a tenant in a path. Browsers take one or two dots for a folder, and would ask for something else.
const keyPath = (queue, key) => {
  if (key === '.' || key === '..') throw new Error('A browser cannot send this tenant’s name: use the command line.');
  return `${queue}/keys/${encodeURIComponent(key)}`;
};

// open shows the dialog. Each choice is a name and what it does, which returns what to say then, or nothing if it was not done.
export const open = (name, pairs, data, list) => {
  text(title, name);
  facts.replaceChildren(...Object.entries(pairs).flatMap(([term, value]) => [el('dt', {}, term), el('dd', {}, visible(String(value)))]));
  if (list.some(([label]) => label === 'Pause')) {
    facts.append(el('dt', {}, 'reason'), el('dd', {}, h('input', { id: 'reason', type: 'text', maxlength: '256', placeholder: 'Why pause? (optional)', 'aria-label': 'Reason for the pause' })));
  }
  text(payload, data);
  payload.hidden = data === '';
  text(said, '');
  const buttons = list.map(([label, act]) => {
    const button = el('button', { type: 'button' }, label);
    button.addEventListener('click', async () => {
      choices.replaceChildren(); // nothing is done twice
      try { text(said, await act() || ''); } catch (error) { text(said, error.message); }
      if (said.textContent === '') choices.replaceChildren(...buttons);
    });
    return button;
  });
  choices.replaceChildren(...buttons);
  if (!dialog.open) dialog.showModal();
};

// tell shows a sentence in the dialog.
export const tell = (name, sentence) => {
  open(name, {}, '', []);
  text(said, sentence);
};

// retryOne puts a dead letter back, and returns the sequence of the new job.
export const retryOne = async (queue, seq) => {
  const done = await call('POST', `${queue}/dead/retry`, { seqs: [seq] });
  if (done.failed.length) throw new Error(done.failed[0].error.message);
  return done.jobs?.[0]?.seq;
};

const pause = (path, name, paused) => [paused ? 'Resume' : 'Pause', async () => {
  const reason = document.getElementById('reason')?.value.trim() ?? '';
  await call('POST', `${path()}/${paused ? 'resume' : `pause${reason && `?${new URLSearchParams({ reason })}`}`}`);
  return `${name} is ${paused ? 'not paused any more' : 'paused, for all agents'}.`;
}];

export const changeQueue = (queue) => open(`Queue ${queue.name}`, { waiting: count(queue.waiting), running: count(queue.in_flight) }, '',
  [pause(() => queue.name, queue.name, queue.paused)]);

export const changeKind = (queue, { kind, running, paused = false }) => open(`Kind ${visible(kind)} of ${queue.name}`, { running: count(running) }, '', [pause(() => {
  if (kind === '.' || kind === '..') throw new Error('A browser cannot send this kind’s name: use the command line.');
  return `${queue.name}/kinds/${encodeURIComponent(kind)}`;
}, visible(kind), paused)]);

/** @type {(queue: string, key: string, schedule: { name: string, paused?: object }) => void} */
export const changeSchedule = (queue, key, { name, paused }) => open(`Schedule ${visible(name)} of ${queue}`, { tenant: keyName(key) }, '', [
  [paused ? 'Resume' : 'Pause', async () => {
    if (name === '.' || name === '..') throw new Error('A browser cannot send this schedule’s name: use the command line.');
    const reason = document.getElementById('reason')?.value.trim();
    const query = new URLSearchParams({ key, ...(reason && { reason }) });
    await call('POST', `${queue}/schedules/${encodeURIComponent(name)}/${paused ? 'resume' : 'pause'}?${query}`);
    return `${visible(name)} ${paused ? 'is not paused any more. It continues with its next tick' : 'is paused. It publishes nothing until you resume it'}.`;
  }],
]);

const assignPlan = (queue, tenant, name) => ['Assign a plan…', async () => {
  const plan = prompt(`Plan of ${name}: ${tenant.plans.join(', ')}. Leave it empty to remove the assignment.`, tenant.plan ?? '');
  if (plan === null) return '';
  const path = `${keyPath(queue.name, tenant.key)}/plan`;
  const now = plan.trim() === '' ? await call('DELETE', path) : await call('PUT', path, { plan: plan.trim() });
  return now.plan ? `${name} has the plan ${now.plan}.` : `${name} has no plan.`;
}];

const unsnooze = (queue, tenant, name) => ['End its snooze', async () => {
  const done = await call('POST', `${keyPath(queue.name, tenant.key)}/resume`);
  return done.note ?? `${name} is not snoozed any more.`;
}];

const erase = (queue, tenant, name) => ['Erase…', async () => {
  if (!confirm(`Erase ${name} from ${queue.name}, with its jobs, dead letters, history and settings? This cannot be undone.`)) return '';
  const done = await call('POST', `${keyPath(queue.name, tenant.key)}/erase`);
  const removed = `${plural(done.waiting + done.running, 'job')} and ${plural(done.dead, 'dead letter')}`;
  const kept = done.payloads_remain ? ' The payloads of its done jobs are hidden now, but their bytes stay until then, and in backups.' : '';
  return `${name} is erased, with ${removed}. Its data will be gone from NATS by ${new Date(done.gone_by).toLocaleString()}.${kept}`;
}];

export const changeTenant = (queue, tenant) => {
  const name = short(keyName(tenant.key), 40);
  const known = 'weight' in tenant; // a tenant without figures may be paused or not
  open(`Tenant ${name} of ${queue.name}`, known ? { waiting: count(tenant.waiting), running: count(tenant.in_flight), weight: tenant.weight } : {}, '', [
    ...(known ? [tenant.paused] : [false, true]).map((paused) => pause(() => keyPath(queue.name, tenant.key), name, paused)),
    ['Set its weight…', async () => {
      const weight = prompt(`Weight of ${name}, above 0 and up to 1000. Leave it empty to remove the override.`, tenant.weight);
      if (weight === null) return '';
      const path = `${keyPath(queue.name, tenant.key)}/weight`;
      const now = weight.trim() === '' ? await call('DELETE', path) : await call('PUT', path, { weight: Number(weight) });
      return `${name} has weight ${now.weight}.`;
    }],
    ['Cancel its jobs…', async () => {
      if (!confirm(`Cancel all jobs of ${name} in ${queue.name}, including running ones? This cannot be undone.`)) return '';
      const done = await call('POST', `${queue.name}/cancel`, { key: tenant.key });
      return `Cancelled ${plural(done.waiting, 'waiting job')} and ${count(done.running)} running.`;
    }],
    ...(tenant.plans ? [assignPlan(queue, tenant, name)] : []),
    ...(tenant.held_back?.some((limit) => limit.because === 'snoozed' && limit.key === tenant.key) && !tenant.paused ? [unsnooze(queue, tenant, name)] : []),
    erase(queue, tenant, name),
  ]);
};

// retryAll puts back all dead letters that match, in pieces that each take a moment.
export const retryAll = async (queue, match) => {
  let retried = 0, why = '';
  for (let next = {}; next;) {
    const done = await call('POST', `${queue}/dead/retry`, { all: true, max: 500, ...match, ...next })
      .catch((error) => ({ retried: 0, failed: [{ error }] }));
    retried += done.retried;
    for (const { error } of done.failed) why = error.message;
    next = done.next && { from: done.next, until: done.until, failed_until: done.failed_until };
    text(said, `${count(retried)} put back so far…`);
  }
  return `${plural(retried, 'job')} put back.${why && ` Not all: ${why}`}`;
};

const textOf = (letter) => {
  if (letter.data === undefined) return letter.data_base64 ? `(${plural(letter.size, 'byte')} of binary data: fairlead dead show ${letter.queue} ${letter.seq} --data)` : '';
  const shown = letter.data.slice(0, MOST_SHOWN).replaceAll('\t', '    ').split(/\r?\n/).map(visible).join('\n');
  return letter.data.length > MOST_SHOWN ? `${shown}\n… (${plural(letter.size, 'byte')} in all)` : shown;
};

// openPayload shows the payload and the headers of a job.
export const openPayload = (name, job) => {
  const headers = Object.fromEntries(Object.entries(job.headers ?? {}).map(([header, value]) => [`header ${header}`, value]));
  const data = job.data ?? job.data_base64 ?? '';
  const size = job.data_base64 ? atob(data).length : new Blob([data]).size;
  open(`Payload of job ${name}`, {
    size: plural(size, 'byte'), ...(job.data_base64 && { 'shown as': 'Base64' }), ...(job.content_type && { 'content type': job.content_type }), ...headers,
  }, textOf({ data, size }), []);
};

export const openDead = async ({ queue, seq }) => {
  let letter;
  try { letter = await call('GET', `${queue}/dead/${seq}`); } catch (error) { tell(`Dead letter ${seq} of ${queue}`, error.message); return; }
  const name = short(keyName(letter.key), 40), reason = letter.reason.replace('_', ' ');
  const headers = Object.fromEntries(Object.entries(letter.headers).map(([header, value]) => [`header ${header}`, value]));
  open(`Dead letter ${seq} of ${queue}`, {
    tenant: keyName(letter.key), level: letter.priority, reason, attempts: letter.attempts, 'last error': letter.last_error || '–',
    ...(letter.steps_note && { steps: letter.steps_note }),
    published: letter.enqueued_at, died: letter.died_at, ...(letter.id && { id: letter.id }), ...(letter.lock && { lock: letter.lock }),
    ...(letter.content_type && { 'content type': letter.content_type }), ...headers,
  }, textOf(letter), [
    ['Retry', async () => { await retryOne(queue, seq); return 'It is back in the queue.'; }],
    [`Retry all of ${name}`, () => retryAll(queue, { key: letter.key })],
    [`Retry all with reason ${reason}`, () => retryAll(queue, { reason: letter.reason })],
    ['Drop…', async () => {
      if (!confirm(`Delete dead letter ${seq} of ${queue} permanently?`)) return '';
      await call('DELETE', `${queue}/dead/${seq}`);
      return 'It is deleted.';
    }],
  ]);
};
