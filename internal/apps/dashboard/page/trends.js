// The last minutes of each queue as this page saw them, and the charts that are drawn from them.
/** @import { Moment, Overview, Queue, Tenant, Tenants } from './types.js' */
/** @import { Spec } from './chart.js' */
import { Chart } from './chart.js';
import { lastHour } from './data.js';
import { card, pausedJobs, retrying } from './parts.js';
import { count, keyName, percent, rate, roughly, short } from './words.js';

const KEPT_SECONDS = 180;
const NOISY_COLOUR = '--t1';
const COLOURS = ['--t0', '--t2', '--t3', '--t4', '--t5', '--t6', NOISY_COLOUR];

/** @type {Map<string, { seen: Queue[], colours: Map<string, string> }>} */
const trends = new Map();

/** @type {(time: string) => number} */
const seconds = (time) => Date.parse(time) / 1000;
/** @type {(queue: Queue) => Queue[]} */
const seenOf = (queue) => trends.get(queue.name)?.seen ?? [];
/** @type {(tenant: Tenant) => number} */
const usedBy = (tenant) => tenant.work?.time_share ?? 0;
/** A tenant without jobs is not listed, but its share of worker time only fades. @type {(queue: Queue) => Map<string, number>} */
const unlisted = (queue) => new Map(Object.entries(queue.unlisted_time_shares ?? {}).sort(([, a], [, b]) => b - a));

/** @type {(queue: Queue, key: string) => number} */
function shareOf(queue, key) {
  const tenant = queue.tenants.find((one) => one.key === key);
  return tenant ? usedBy(tenant) : unlisted(queue).get(key) ?? 0;
}

/** @type {(queue: Queue, key: string) => string} */
export const tenantColour = (queue, key) => trends.get(queue.name)?.colours.get(key) ?? '--rest';

/** @type {(overview: Overview) => void} */
export function remember(overview) {
  for (const queue of overview.queues) {
    const now = seconds(queue.as_of);
    if (now < 0) continue; // it was never read
    const seen = [...seenOf(queue).filter((old) => seconds(old.as_of) < now && seconds(old.as_of) > now - KEPT_SECONDS), queue];
    trends.set(queue.name, { seen, colours: recolour(trends.get(queue.name)?.colours ?? new Map(), queue) });
  }
}

/**
 * Gives the colours to the noisy tenants first, then to the busiest. A tenant keeps its colour until a far busier one needs it.
 * @type {(before: Map<string, string>, queue: Queue) => Map<string, string>}
 */
function recolour(before, queue) {
  /** @type {(tenant: Tenant) => number} */
  const claim = (tenant) => usedBy(tenant) * (before.has(tenant.key) ? 2 : 1);
  const ranked = [...queue.tenants].sort((a, b) => Number(b.noisy) - Number(a.noisy) || claim(b) - claim(a));
  const keys = [...new Set([...ranked.map((tenant) => tenant.key), ...before.keys(), ...unlisted(queue).keys()])].slice(0, COLOURS.length);
  const colours = new Map([...before].filter(([key]) => keys.includes(key)));
  const holder = [...colours].find(([, colour]) => colour === NOISY_COLOUR)?.[0];
  if (ranked[0]?.noisy && !ranked.some((tenant) => tenant.noisy && tenant.key === holder)) {
    if (holder !== undefined) colours.delete(holder);
    colours.set(ranked[0].key, NOISY_COLOUR);
  }
  const free = COLOURS.filter((colour) => ![...colours.values()].includes(colour));
  for (const key of keys) if (!colours.has(key)) colours.set(key, free.shift() ?? '--rest');
  return colours;
}

/** @type {(hint: string, spec: Spec) => HTMLElement} */
const chart = (hint, spec) => card(spec.title, hint, new Chart(spec));
/** @type {(queue: Queue) => number[]} */
const timesOf = (queue) => seenOf(queue).map((old) => seconds(old.as_of));
/** @type {(part?: Tenant | Tenants) => number | null} */
const waitOf = (part) => (part?.delivered_per_second ? part.waited_seconds : null);

/** @type {(queue: Queue) => HTMLElement} */
export function shareChart(queue) {
  const seen = seenOf(queue);
  const busy = seen.map((old) => Boolean(old.tenants_active && (old.work?.time_share || old.delivered_per_second)));
  const series = [...(trends.get(queue.name)?.colours ?? [])].map(([key, colour]) => ({
    label: short(keyName(key), 24),
    colour,
    values: seen.map((old, i) => (busy[i] ? shareOf(old, key) : null)),
  }));
  const others = seen.map((_, i) => (busy[i] ? Math.max(0, series.reduce((left, one) => left - (one.values[i] ?? 0), 1)) : null));
  if (others.some((share) => share !== null && share > 0.005)) series.push({ label: 'all others', colour: '--rest', values: others });
  return chart('Which tenants keep the workers busy.', { title: 'Share of worker time', times: timesOf(queue), series, format: percent, scale: 'share' });
}

/** @type {(queue: Queue) => HTMLElement} */
export const waitChart = (queue) => chart('When a tenant floods the queue, the quiet line should stay low.', {
  title: 'Wait for a worker', times: timesOf(queue), format: roughly, scale: 'duration',
  series: [
    { label: 'quiet tenants', colour: '--t2', values: seenOf(queue).map((old) => waitOf(old.quiet)) },
    { label: 'noisy tenants', colour: NOISY_COLOUR, values: seenOf(queue).map((old) => waitOf(old.noisy)) },
  ],
});

/** Takes the rate from the leader's counters, over the same window as the deliveries. @type {(queue: Queue) => number} */
function failuresPerSecond(queue) {
  const now = seconds(queue.as_of);
  const before = seenOf(queue).find((old) => seconds(old.as_of) >= now - queue.window_seconds) ?? queue;
  const [from, to] = [before, queue].map(({ levels }) => levels.reduce((sum, level) => sum + (level.usage?.failed ?? 0), 0));
  return to > from ? (to - from) / (now - seconds(before.as_of)) : 0;
}

/**
 * The agent's history has a point for each half minute. What the page saw is finer, and ends with the figures above the charts.
 * So the history only covers the time before that.
 * @type {(queue: Queue) => HTMLElement[]}
 */
export function hourCharts(queue) {
  const past = lastHour(queue.name);
  // The agent's first reading for a viewer has no rates yet. Beside other readings, it would only break the line.
  const seen = seenOf(queue).filter((old, i, all) => i > 0 || old.window_seconds > 0 || all.length === 1);
  const firstSeen = seen.length ? seconds(seen[0].as_of) : Infinity;
  /** @type {(Moment & { window_seconds?: number })[]} */
  const moments = [
    ...past.filter((moment) => seconds(moment.at) < firstSeen),
    ...seen.map((old) => ({ ...old, at: old.as_of, failed_per_second: failuresPerSecond(old) })),
  ];
  const times = moments.map((moment) => seconds(moment.at));
  const waiting = moments.map((moment) => moment.waiting);
  const started = moments.map((moment) => (moment.window_seconds === 0 ? null : moment.delivered_per_second));
  const peak = Math.max(0, ...[...past, ...seenOf(queue)].map((moment) => moment.waiting));
  return [
    chart(`Up to ${count(peak)} waiting in the last hour.`, {
      title: 'Backlog', times, format: count, scale: 'count',
      series: [{ label: 'waiting', colour: '--t0', values: waiting }, { label: 'running', colour: '--t2', values: moments.map((moment) => moment.in_flight) }],
    }),
    chart('Attempts per second in the last hour.', {
      title: 'Throughput', times, format: rate, scale: 'count',
      series: [{ label: 'started', colour: '--t0', values: started }, { label: 'failed', colour: '--bad', values: moments.map((moment) => moment.failed_per_second ?? 0) }],
    }),
  ];
}

/** Returns no charts for a tenant that no overview has listed. @type {(queue: Queue, key: string) => HTMLElement[]} */
export function tenantCharts(queue, key) {
  const rows = seenOf(queue).map((old) => old.tenants.find((tenant) => tenant.key === key));
  if (!rows.some(Boolean)) return [];
  const times = timesOf(queue);
  return [
    chart("This tenant's unfinished jobs.", {
      title: 'Backlog', times, format: count, scale: 'count',
      series: [
        { label: 'waiting', colour: '--t0', values: rows.map((row) => row?.waiting ?? null) },
        { label: 'running', colour: '--t2', values: rows.map((row) => row?.in_flight ?? null) },
        { label: 'retrying', colour: '--t1', values: rows.map((row) => (row ? retrying(row) : null)) },
        { label: 'paused', colour: '--t3', values: rows.map((row) => (row ? pausedJobs(row) : null)) },
      ],
    }),
    chart('The wait counts from the publish, so it includes retries.', {
      title: 'Wait and running time', times, format: roughly, scale: 'duration',
      series: [
        { label: 'waited', colour: '--t0', values: rows.map(waitOf) },
        { label: 'ran', colour: '--t2', values: rows.map((row) => (row?.work?.measured ? row.work.run_seconds : null)) },
      ],
    }),
  ];
}
