'use strict';
// JavaScript values as the agent reads them. Text passes through, so that the agent's parsers decide what it means.
const { builtin } = require('./builtin.js');

/** The key with which a lookup searches all tenants. No input from a user can turn into it. */
const ANY_TENANT = Symbol.for('fairlead.ANY_TENANT');
const { inspect } = builtin('node:util');

const MAX_COST = 1e9;

/** @type {[RegExp, number][]} */
const UNITS = [
  [/^(ms|milliseconds?)$/, 1],
  [/^(s|secs?|seconds?)$/, 1000],
  [/^(m|mins?|minutes?)$/, 60_000],
  [/^(h|hrs?|hours?)$/, 3_600_000],
  [/^(d|days?)$/, 86_400_000],
  [/^(w|weeks?)$/, 604_800_000],
];
const TERM = /(\d+(?:\.\d+)?)\s*([a-z]+)/g;

/**
 * Reads a duration that this client has to understand itself.
 * @param {unknown} value milliseconds, or text such as '1h30m'
 * @returns {number} NaN if it is neither
 */
function milliseconds(value) {
  if (typeof value !== 'string' || !Number.isNaN(Number(value))) return Number(value);
  if (value.replace(TERM, '').trim()) return NaN;
  let sum = 0;
  for (const [, number, unit] of value.matchAll(TERM)) sum += Number(number) * (UNITS.find(([names]) => names.test(unit))?.[1] ?? NaN);
  return sum;
}

/** @typedef {(value: unknown, option: string) => string | undefined} Writer */

/** @type {(value: unknown, option: string) => string} */
function text(value, option) {
  if (value === ANY_TENANT) throw new TypeError(`${option} is ANY_TENANT, which only lookups and lists take as their key: write a string or a number`);
  const written = String(value);
  // All such values would be one tenant, or duplicates of each other.
  const meaningless = Number.isNaN(value) || (typeof value === 'object' && written.startsWith('[object '));
  if (meaningless) throw new TypeError(`${option} is ${inspect(value)}: write a string or a number`);
  return written;
}

/**
 * Returns the parameters that limit a lookup or a list to a tenant. Null or undefined, as from a user who has no tenant, must not match all.
 * @type {(key: unknown) => Record<string, string>}
 */
const tenantFilter = (key) => (key === ANY_TENANT ? /** @type {Record<string, string>} */ ({}) : { key: text(key ?? '', 'key') });

/** @type {(value: unknown, option: string) => string} */
function span(value, option) {
  const ms = milliseconds(value);
  if (Number.isFinite(ms)) return `${Math.round(ms)}ms`;
  if (typeof value === 'string') return value;
  throw new TypeError(`${option} is ${inspect(value)}: write milliseconds, or text such as '5m'`);
}

/**
 * Writes a delay. A negative delay, as from a date that has passed, is 0.
 * @type {Writer}
 */
function timeLeft(value, option) {
  const written = span(value, option);
  return milliseconds(value) < 0 ? '0ms' : written;
}

/** @type {Writer} */
function time(value, option) {
  const date = new Date(/** @type {Date} */ (value));
  if (!Number.isNaN(date.getTime())) return date.toISOString();
  if (typeof value === 'string') return value;
  throw new TypeError(`${option} is ${inspect(value)}: write a Date`);
}

/** @type {(whenTrue: string, otherwise: Writer) => Writer} */
const switchable = (whenTrue, otherwise) => (value, option) => {
  if (typeof value !== 'boolean') return otherwise(value, option);
  return value ? whenTrue : undefined;
};

/** @type {Record<string, Writer>} */
const WRITERS = {
  priority: text,
  key: text,
  plan: text,
  weight: text,
  id: text,
  dedup: text,
  kind: text,
  lock: text,
  lockLimit: text,
  cost: text,
  contentType: text,
  delay: timeLeft,
  ttl: span,
  timeout: span,
  at: time,
  replace: switchable('true', span),
  compress: switchable('gzip', text),
};

/**
 * Writes the options of a publish as text. null and undefined are "not given".
 * @param {Record<string, unknown>} options
 * @returns {Record<string, string>}
 */
function metadata(options) {
  /** @type {Record<string, string>} */
  const fields = {};
  for (const [name, value] of Object.entries(options)) {
    if (!Object.hasOwn(WRITERS, name)) throw new TypeError(`publish has no option ${name}`);
    const written = value === null || value === undefined ? undefined : WRITERS[name](value, name);
    if (written) fields[name] = written;
  }
  return fields;
}

/**
 * Removes the spaces and tabs around an id, as an agent does.
 * @type {(id: string) => string}
 */
const trimId = (id) => id.replace(/^[ \t]+|[ \t]+$/g, '');

/** @type {(call: string, unknown: object) => void} */
function refuseOptions(call, unknown) {
  const [name] = Object.keys(unknown);
  if (name) throw new TypeError(`${call} has no option ${name}`);
}

/**
 * Returns the payload that an answer carries, if it has one.
 * @type {(content: { data?: string, data_base64?: string }) => Buffer | undefined}
 */
function bytesOf({ data, data_base64: base64 }) {
  if (base64 !== undefined) return Buffer.from(base64, 'base64');
  return data === undefined ? undefined : Buffer.from(data);
}

/**
 * Returns a cost rounded up, or throws an error that names it.
 * @type {(name: string, cost: any) => number}
 */
function wholeCost(name, cost) {
  if (['number', 'bigint'].includes(typeof cost) && cost >= 0 && cost <= MAX_COST) return Math.ceil(Number(cost));
  throw new RangeError(`${name} is ${inspect(cost)}: write a number from 0 to ${MAX_COST}`);
}

module.exports = { ANY_TENANT, tenantFilter, MAX_COST, bytesOf, metadata, milliseconds, refuseOptions, span, text, trimId, wholeCost };
