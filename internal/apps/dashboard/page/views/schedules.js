// The schedules of a tenant.
/** @import { Child, Profile, Schedule } from '../types.js' */
import { changeSchedule } from '../acts.js';
import { badge, between, button, card, notice, pauseSentence } from '../parts.js';
import { table } from '../table.js';
import { visible } from '../words.js';

/** @type {(schedule: Schedule) => string} */
const when = ({ every, cron, timezone }) => (every ? `every ${every}` : `${cron ?? ''} ${timezone ?? 'UTC'}`);

/** @type {(schedule: Schedule, now: string) => string} */
const problem = ({ skipped_at: skipped, blocked_by: job, last_error: error }, now) =>
  visible(skipped ? `A tick was skipped ${between(skipped, now)} ago, because job ${job} had not ended.` : error ?? '');

/** @type {(schedule: Schedule, now: string) => string} */
const note = (one, now) => (one.paused ? visible(pauseSentence('It', one.paused, now)) : problem(one, now));

/** @type {(queue: string, key: string, profile: Profile, now: string) => Child} */
export function schedulesCard(queue, key, { schedules, more_schedules: more, schedules_error: error }, now) {
  if (error) return card('Schedules', '', notice(error));
  if (!schedules) return false;
  const hint = more ? `The first ${schedules.length}. The command "fairlead schedules list" shows all.` : '';
  return card('Schedules', hint, table('schedules', schedules, [
    { name: 'Name', kind: 'name', cell: (one) => [visible(one.name), one.from === 'config' && badge('configuration'), one.paused && badge('paused', 'bad')] },
    { name: 'When', cell: (one) => (one.missing ? 'no longer exists' : visible(when(one))) },
    { name: 'Next', cell: (one) => (one.next_at && !one.paused ? `in ${between(now, one.next_at)}` : '–') },
    { name: 'Last', cell: (one) => (one.last_at ? `${between(one.last_at, now)} ago` : '–') },
    { name: 'Problem', kind: 'wide', cell: (one) => note(one, now) },
    { name: 'Act', kind: 'act', cell: (one) => button(one.paused ? 'Resume…' : 'Pause…', () => changeSchedule(queue, key, one)) },
  ], (one) => ({ 'data-row': `${one.from} ${one.name}` })));
}
