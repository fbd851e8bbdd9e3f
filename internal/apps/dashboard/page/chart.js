// A time chart, drawn by uPlot. Its legend shows the values under the pointer, or else the latest ones.
import uPlot from './third_party/uplot/uPlot.esm.js';
import { el } from './words.js';

/**
 * @typedef {object} Series
 * @property {string} label
 * @property {string} colour the name of a CSS variable
 * @property {(number | null)[]} values null is a gap
 *
 * @typedef {object} Spec
 * @property {string} title
 * @property {number[]} times in seconds, ascending
 * @property {Series[]} series
 * @property {(value: number) => string} format
 * @property {'count' | 'share' | 'duration'} scale shares are stacked, and durations are logarithmic
 */

const HEIGHT = 170;
const LEAST_SECONDS = 1; // on the time axis, so that two readings fill a chart
const TIME_STEPS = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600];
const DURATIONS = [0.001, 0.01, 0.1, 1, 10, 60, 600, 3600, 86400, 864000];
const WHOLE_STEPS = Array.from({ length: 10 }, (_, power) => [1, 2, 5].map((n) => n * 10 ** power)).flat();

/** @type {(name: string) => string} */
const colour = (name) => getComputedStyle(document.documentElement).getPropertyValue(name).trim();
/** @type {(seconds: number) => string} */
const clock = (seconds) => new Date(seconds * 1000).toTimeString().slice(0, 8);

/** Returns what is drawn: each share on top of those after it, and durations as their logarithm. @type {(spec: Spec) => uPlot.AlignedData} */
function plotted({ times, series, scale }) {
  return [times, ...series.map(({ values }, n) => values.map((value, i) => {
    if (value === null || scale === 'count') return value;
    if (scale === 'duration') return Math.log10(Math.max(value, DURATIONS[0]));
    return series.slice(n).reduce((sum, below) => sum + (below.values[i] ?? 0), 0);
  }))];
}

/** @type {(spec: Spec) => { range: uPlot.Range.Function, axis: uPlot.Axis }} */
function vertical({ scale, format }) {
  /** @type {uPlot.Axis.Values} */
  const values = (_, ticks) => ticks.map((tick) => (scale === 'duration' ? format(Number((10 ** tick).toPrecision(3))) : tick && format(tick)));
  if (scale === 'share') return { range: () => [0, 1], axis: { values, splits: [0, 0.25, 0.5, 0.75, 1] } };
  if (scale === 'count') return { range: (_, low, high) => [0, Math.max(1, high) * 1.1], axis: { values, incrs: WHOLE_STEPS, space: 26 } };
  const steps = DURATIONS.map(Math.log10);
  return {
    range: (_, low, high) => [steps[0], steps.find((step) => step >= Math.max(high, 0)) ?? high],
    axis: { values, splits: (_, axis, low, high) => steps.filter((step) => step <= high) },
  };
}

/** @type {(spec: Spec, width: number, hover: () => void) => uPlot.Options} */
function options(spec, width, hover) {
  const { range, axis } = vertical(spec);
  const look = { stroke: colour('--muted'), font: '11px system-ui, sans-serif', ticks: { show: false }, grid: { stroke: colour('--line'), width: 1 } };
  const opacity = { share: 'ff', count: '1c', duration: '00' }[spec.scale];
  return {
    width,
    height: HEIGHT,
    padding: [10, 24, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false } },
    hooks: { setCursor: [hover] },
    scales: { x: { range: (plot) => timeRange(plot.data[0]) }, y: { range } },
    axes: [
      { ...look, size: 30, gap: 10, space: 80, incrs: TIME_STEPS, grid: { show: false }, values: (_, ticks) => ticks.map(clock) },
      { ...look, size: 60, ...axis },
    ],
    series: [{}, ...spec.series.map((one) => ({
      stroke: colour(one.colour), fill: colour(one.colour) + opacity, width: spec.scale === 'share' ? 0 : 2,
      points: { show: false, filter: isolated, size: 5, fill: colour(one.colour) },
    }))],
  };
}

/** Returns the values between two gaps, which no line would show. @type {(plot: uPlot, series: number) => number[]} */
function isolated(plot, series) {
  const known = Array.from(plot.data[series], (value) => value !== null);
  return known.flatMap((is, i) => (is && !known[i - 1] && !known[i + 1] ? [i] : []));
}

/** @type {(times: ArrayLike<number>) => uPlot.Range.MinMax} */
function timeRange(times) {
  const last = times[times.length - 1] ?? Date.now() / 1000;
  return [Math.min(times[0] ?? last, last - LEAST_SECONDS), last];
}

export class Chart extends HTMLElement {
  /** @type {uPlot | undefined} */
  #plot;
  #colours = '';
  #picture = el('div', { role: 'img' });
  #legend = el('ul', { class: 'legend' });

  /** @param {Spec} spec */
  constructor(spec) {
    super();
    this.spec = spec;
  }

  connectedCallback() {
    this.append(this.#picture, this.#legend);
    queueMicrotask(() => this.show(this.spec)); // its width is known once its neighbours are there
  }

  disconnectedCallback() {
    this.#plot?.destroy();
    this.#plot = undefined;
  }

  /** @param {Spec} spec */
  show(spec) {
    this.spec = spec;
    if (!this.isConnected) return;
    const colours = spec.series.map((one) => colour(one.colour)).join();
    if (this.#plot?.width === this.clientWidth && colours === this.#colours) {
      this.#plot.setData(plotted(spec));
    } else {
      const width = this.clientWidth;
      this.#plot?.destroy();
      this.#colours = colours;
      this.#plot = new uPlot(options(spec, width, () => this.#describe()), plotted(spec), this.#picture);
    }
    this.#picture.setAttribute('aria-label', `Chart: ${spec.title}. The latest values follow.`);
    this.#describe();
  }

  #describe() {
    const { series, times, format } = this.spec;
    const hovered = this.#plot?.cursor.idx ?? null;
    this.#legend.replaceChildren(...series.map((one) => {
      const swatch = el('span', { class: 'swatch' });
      swatch.style.background = `var(${one.colour})`;
      const value = one.values.at(hovered ?? -1) ?? null;
      return el('li', {}, swatch, el('bdi', {}, one.label), ' ', el('b', {}, value === null ? '–' : format(value)));
    }), el('li', { class: 'when' }, hovered === null ? 'now' : `at ${clock(times[hovered])}`));
  }
}

customElements.define('time-chart', Chart);
