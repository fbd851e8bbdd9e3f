// Times in the browser's zone: how the page shows them, and how it reads them back.

const dates = new Intl.DateTimeFormat('en', { dateStyle: 'medium', timeStyle: 'medium', hourCycle: 'h23' });
const MONTHS = ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec'];
const LOCAL_TIME = new RegExp('^(?:(?<name>[a-z]{3})[a-z]* (?<day>\\d\\d?),? (?<year>\\d{4})|(?<iso>\\d{4}-\\d\\d-\\d\\d))?' +
  '(?:(?:^|,? (?:at )?|T)(?<clock>\\d\\d?:\\d\\d(?::\\d\\d)?))?$', 'i');

/** @type {(time: string | number) => string} */
export const localTime = (time) => dates.format(new Date(time));

/** Shows a bound of a period, which is a time or a duration. @type {(bound: string) => string} */
export const boundText = (bound) => (/^\d{4}-\d\d-\d\dT/.test(bound) && Date.parse(bound) ? localTime(bound) : bound);

/**
 * Turns a local time into one with a zone. The end of a period includes its whole second, minute or day.
 * A time of day is the last such time. But an end is today's, unless yesterday's comes after the start, `since`.
 * Any other text is returned as it is, for the agent to read or refuse.
 * @type {(typed: string, isEnd: boolean, since?: string) => string}
 */
export function withZone(typed, isEnd, since = '') {
  const parts = LOCAL_TIME.exec(typed.replace(/\s+/g, ' '))?.groups;
  if (!typed || !parts) return typed;
  const today = new Date();
  const named = parts.name && [Number(parts.year), MONTHS.indexOf(parts.name.toLowerCase()) + 1, Number(parts.day)];
  const [year, month, day] = named || (parts.iso?.split('-').map(Number) ?? [today.getFullYear(), today.getMonth() + 1, today.getDate()]);
  const clock = parts.clock?.split(':').map(Number) ?? [];
  const [hour, minute, second] = (isEnd ? [23, 59, 59] : [0, 0, 0]).map((missing, i) => clock[i] ?? missing);
  const time = new Date(year, month - 1, day, hour, minute, second);
  // Date turns 30 February into a day in March.
  if (time.getMonth() !== month - 1 || time.getDate() !== day || minute > 59 || second > 59) return typed;
  const yesterday = new Date(year, month - 1, day - 1, hour, minute, second);
  const isYesterday = !named && !parts.iso && time > today && (!isEnd || yesterday > new Date(since));
  return (isYesterday ? yesterday : time).toISOString().replace('.000Z', isEnd ? '.999999999Z' : '.000Z');
}
