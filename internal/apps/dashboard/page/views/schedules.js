// The schedules of a queue, of a tenant, or of a search.
/** @import { Child, Schedule, SchedulePage } from '../types.js' */
/** @import { Column } from '../table.js' */
import { changeSchedule } from '../acts.js';
import { findSchedules } from '../data.js';
import { queueLink, tenantLink } from '../links.js';
import { badge, between, button, card, notice, pauseSentence } from '../parts.js';
import { table } from '../table.js';
import { visible } from '../words.js';

/** @type {(schedule: Schedule) => string} */
const when = ({ every, cron, timezone }) => (every ? `every ${every}` : `${cron ?? ''} ${timezone ?? 'UTC'}`);

/** @type {(schedule: Schedule, now: string) => string} */
const problem = ({ skipped_at: skipped, blocked_by: job, last_error: error }, now) =>
  visible(skipped ? `A tick was skipped ${between(skipped, now)} ago, because job ${job} had not ended.` : error ?? '');

/** @type {(schedule: Schedule, now: string) => string} */
function next({ paused, next_at: at }, now) {
  if (paused) return visible(pauseSentence('It', paused, now));
  return at ? `in ${between(now, at)}` : '–';
}

/** @type {Record<string, Column<Schedule>>} */
const OWNERS = {
  queue: { name: 'Queue', cell: (one) => queueLink(one.queue) },
  tenant: { name: 'Tenant', cell: (one) => tenantLink(one.queue, one.key) },
};

/** The owners name the columns that the page does not imply. @type {(pages: SchedulePage[], owners: string[], now: string) => Child} */
export function schedulesCard(pages, owners, now) {
  const schedules = pages.flatMap((page) => page.schedules);
  const hint = pages.some((page) => page.more) ? `The first ${schedules.length}. The search finds any by its name or tenant, and "fairlead schedules list" shows all.` : '';
  return schedules.length > 0 && card('Schedules', hint, table('schedules', schedules, [
    { name: 'Name', kind: 'name', cell: (one) => [visible(one.name), one.from === 'config' && badge('configuration'), one.paused && badge('paused', 'bad')] },
    ...owners.map((owner) => OWNERS[owner]),
    { name: 'When', cell: (one) => (one.missing ? 'no longer exists' : visible(when(one))) },
    { name: 'Next', kind: 'wide', cell: (one) => next(one, now) },
    { name: 'Last', cell: (one) => (one.last_at ? `${between(one.last_at, now)} ago` : '–') },
    { name: 'Problem', kind: 'wide', cell: (one) => problem(one, now) },
    { name: 'Act', kind: 'act', cell: (one) => button(one.paused ? 'Resume…' : 'Pause…', () => changeSchedule(one), 'act', 'pause') },
  ], (one) => ({ 'data-row': JSON.stringify([one.queue, one.key, one.from, one.name]) })));
}

/** The schedules of a queue, or with a key those of one tenant. @type {(query: { queue: string, key?: string }, now: string) => Child} */
export function ownSchedulesCard(query, now) {
  const { value, error } = findSchedules(query);
  if (error) return card('Schedules', '', notice(error));
  return value && schedulesCard([value], 'key' in query ? [] : ['tenant'], now);
}
