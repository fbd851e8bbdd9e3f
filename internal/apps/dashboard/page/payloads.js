// The dialogs that show a job's payload, or a dead letter with its payload.
/** @import { Content, DeadLetter, Payload, Queue } from './types.js' */
import { call, retryOne } from './acts.js';
import { open, step } from './dialog.js';
import { levelName } from './parts.js';
import { askToRetryAll } from './repairs.js';
import { localTime } from './times.js';
import { keyName, plural, short, visible } from './words.js';

const MOST_SHOWN = 20000; // characters of a payload

/** @type {(data: string, size: number) => string} */
function textOf(data, size) {
  const shown = data.slice(0, MOST_SHOWN).replaceAll('\t', '    ').split(/\r?\n/).map(visible).join('\n');
  return data.length > MOST_SHOWN ? `${shown}\n… (${plural(size, 'byte')} in all)` : shown;
}

/** @type {(payload: Payload) => Record<string, string>} */
const headerFacts = ({ content_type: type, headers }) => ({
  ...(type && { 'content type': type }), ...Object.fromEntries(Object.entries(headers ?? {}).map(([name, value]) => [`header ${name}`, value])),
});

/** @type {(title: string, job: Payload) => Content} */
export function payloadContent(title, job) {
  const data = job.data ?? job.data_base64 ?? '';
  const size = job.data_base64 ? atob(data).length : new Blob([data]).size;
  return { title, facts: { size: plural(size, 'byte'), ...(job.data_base64 && { 'shown as': 'Base64' }), ...headerFacts(job) }, payload: textOf(data, size) };
}

/** @type {(title: string, queue: Queue, letter: DeadLetter & Payload) => Content} */
function letterContent(title, queue, letter) {
  const { seq, key, size } = letter;
  const reason = letter.reason.replace('_', ' ');
  return {
    title,
    facts: {
      tenant: keyName(key), level: levelName(queue, letter.priority), reason, attempts: letter.attempts, 'last error': letter.last_error || '–',
      ...(letter.steps_note && { steps: letter.steps_note }),
      published: localTime(letter.enqueued_at), died: localTime(letter.died_at), ...(letter.id && { id: letter.id }), ...(letter.lock && { lock: letter.lock }),
      ...headerFacts(letter),
    },
    payload: letter.data_base64 ? `(${plural(size, 'byte')} of binary data: fairlead dead show ${queue.name} ${seq} --data)` : textOf(letter.data ?? '', size),
    choices: [
      [letter.steps_note ? 'Restart from the beginning' : 'Retry', () => retryOne(queue.name, seq, Boolean(letter.steps_note)).then(() => 'It is back in the queue.')],
      step(`Retry all of ${short(keyName(key), 40)}…`, (panel) => askToRetryAll(panel, queue.name, { key })),
      step(`Retry all with reason ${reason}…`, (panel) => askToRetryAll(panel, queue.name, { reason: letter.reason })),
      ['Drop…', async () => {
        if (!confirm(`Delete dead letter ${seq} of ${queue.name} permanently?`)) return '';
        await call('DELETE', `${queue.name}/dead/${seq}`);
        return 'It is deleted.';
      }],
    ],
  };
}

/** @type {(queue: Queue, seq: number) => Promise<void>} */
export function openDead(queue, seq) {
  const title = `Dead letter ${seq} of ${queue.name}`;
  return open({ title }).load(async () => letterContent(title, queue, await call('GET', `${queue.name}/dead/${seq}`)));
}
