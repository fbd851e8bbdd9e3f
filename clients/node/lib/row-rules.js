'use strict';
// The agent's rules that no configuration changes. A publish leaves them to the agent, whose answer comes too late for a transaction.
// The agent reads more spellings of numbers, durations and times than this file does. A row that it refuses would stay in the table, so
// this file refuses what it cannot read.
const { builtin } = require('./builtin.js');
const { inspect } = builtin('node:util');
const { FairleadError, MAX_DELAY } = require('./errors.js');
const { MAX_COST, milliseconds } = require('./values.js');

/** @typedef {Record<string, string>} Fields */

const MAX_PAYLOAD = 64 << 20; // bytes
const MAX_KEY = 128; // bytes, where each that is not plain counts as three
const MAX_LOCK = 256; // bytes
const MAX_VALUE = 1024; // bytes of a content type, traceparent or tracestate
const MAX_HEADERS = 64;
const MAX_HEADER_BYTES = 8192;
const MAX_TIMEOUT = 365 * 24 * 3600_000;

const TEXT_LIMITS = { id: 256, kind: 128, contentType: MAX_VALUE, plan: MAX_VALUE, priority: MAX_VALUE };
const WHOLE_RANGES = { cost: [0, MAX_COST], lockLimit: [1, 1e6] };
const LEVELS = [0, 99];
const TRUE = ['true', 'yes', 'on', '1'];
const FALSE = ['false', 'no', 'off', '0'];

const NUMBER = /^[-+]?\d+(\.\d+)?$/;
const HEADER_NAME = /^[!#$%&'*+.^_`|~0-9a-z-]+$/i;
const RESERVED = /^(content-type$|content-encoding$|nats-|fairlead-)/;

/** @type {(problem: string, code?: string) => Error} */
const refusal = (problem, code = 'bad_request') => new FairleadError(code, problem, { status: 400 });

/** @type {(value: unknown) => string} */
const shown = (value) => inspect(value, { maxStringLength: 64 });

/** @type {(text: string) => number} */
const numberIn = (text) => (NUMBER.test(text) ? Number(text) : NaN);

/**
 * Returns the options of a draft without those that are switched off, or throws a FairleadError with the code that an agent gives.
 * @type {(queue: string, data: Buffer, fields: Fields, headers: Fields) => Fields}
 */
function checkJob(queue, data, fields, headers) {
  if (typeof queue !== 'string' || !/^[\w-]{1,48}$/.test(queue)) throw refusal(`the queue's name ${shown(queue)} is not valid: use 1 to 48 of A-Z a-z 0-9 _ -`);
  if (data.length > MAX_PAYLOAD) {
    const cure = 'store the data elsewhere, and publish a reference to it';
    throw new FairleadError('payload_too_large', `the payload has ${data.length} bytes, but the limit is ${MAX_PAYLOAD}: ${cure}`, { status: 413 });
  }
  const checked = { ...fields };
  if (FALSE.includes(checked.replace?.toLowerCase())) delete checked.replace;
  checkNames(checked);
  checkNumbers(checked);
  checkSwitches(checked);
  checkTimes(checked);
  checkHeaders(headers);
  return checked;
}

/**
 * Returns the size of text in bytes. An error from PostgreSQL itself would abort the app's transaction.
 * @type {(name: string, value: string, code?: string) => number}
 */
function storedSize(name, value, code) {
  if (value.includes('\0')) throw refusal(`${name} has a NUL character, which PostgreSQL cannot store: leave it out`, code);
  if (/\p{Surrogate}/u.test(value)) throw refusal(`${name} has half of a surrogate pair: cut text between characters`, code);
  return Buffer.byteLength(value);
}

/** @type {(name: string, value: string, limit: number) => void} */
function checkText(name, value, limit) {
  const size = storedSize(name, value, 'invalid_header');
  if (size > limit) throw refusal(`${name} has ${size} bytes, but the limit is ${limit}`, 'invalid_header');
  if (/\p{Control}/u.test(value)) throw refusal(`${name} has a control character: remove that character`, 'invalid_header');
}

/** @type {(fields: Fields) => void} */
function checkNames(fields) {
  const { key = '', lock = '' } = fields;
  const keySize = storedSize('key', key, 'invalid_key') + 2 * Buffer.byteLength(key.replace(/[\w-]+/g, ''));
  if (keySize > MAX_KEY) throw refusal(`key has ${keySize} bytes after encoding, but the limit is ${MAX_KEY}: use a shorter key, or a hash of it`, 'invalid_key');
  const lockSize = storedSize('lock', lock);
  if (lockSize > MAX_LOCK) throw refusal(`lock has ${lockSize} bytes, but the limit is ${MAX_LOCK}: use a shorter name, or a hash of it`);
  if (fields.lockLimit && !lock) throw refusal('lockLimit needs a lock: add a lock, or remove the limit');
  for (const [name, limit] of Object.entries(TEXT_LIMITS)) checkText(name, fields[name] ?? '', limit);
}

/** @type {(fields: Fields) => void} */
function checkNumbers(fields) {
  const ranges = NUMBER.test(fields.priority ?? '') ? { ...WHOLE_RANGES, priority: LEVELS } : WHOLE_RANGES; // other text may be a level's name
  for (const [name, [least, most]] of Object.entries(ranges)) {
    const number = numberIn(fields[name] ?? `${least}`);
    if (Number.isInteger(number) && number >= least && number <= most) continue;
    const code = name === 'priority' && Number.isInteger(number) ? 'priority_out_of_range' : 'bad_request';
    throw refusal(`${name} is ${shown(fields[name])}: write a whole number from ${least} to ${most}`, code);
  }
  const weight = numberIn(fields.weight ?? '1');
  if (!(weight >= 0.001 && weight <= 1000)) throw refusal(`weight is ${shown(fields.weight)}: write a number from 0.001 to 1000`, 'invalid_weight');
}

/** @type {(fields: Fields) => void} */
function checkSwitches({ compress = 'gzip', dedup = 'window', replace, id }) {
  if (!['gzip', ...TRUE, ...FALSE].includes(compress.toLowerCase())) throw refusal(`compress is ${shown(compress)}: write 'gzip'`);
  if (!['window', 'unfinished', 'none'].includes(dedup.toLowerCase())) throw refusal(`dedup is ${shown(dedup)}: write 'window', 'unfinished' or 'none'`);
  if (replace && !TRUE.includes(replace.toLowerCase()) && !isWithin(replace, MAX_DELAY)) {
    throw refusal(`replace is ${shown(replace)}: write true, or a duration such as '5m'`);
  }
  // The agent would accept the row's id, but no other job has that id, so the option would do nothing.
  if (replace && !id) throw refusal('replace needs an id: give the job the id of the job that it replaces');
  if (dedup.toLowerCase() === 'unfinished' && !id) throw refusal("dedup: 'unfinished' needs an id: add one");
}

/** @type {(duration: string, most: number) => boolean} */
const isWithin = (duration, most) => milliseconds(duration) > 0 && milliseconds(duration) <= most;

/** @type {(fields: Fields) => void} */
function checkTimes({ delay, at, ttl, timeout }) {
  if (delay && at) throw refusal('the job has both delay and at: give only one of them');
  const wait = at ? Date.parse(at) - Date.now() : milliseconds(delay ?? 0);
  if (at && !(wait <= MAX_DELAY && /^\d{4}-/.test(at))) throw refusal(`at is ${shown(at)}: write a Date within ten years`);
  const duration = "write milliseconds or text such as '5m'";
  if (!(wait <= MAX_DELAY)) throw refusal(`delay is ${shown(delay)}: ${duration}, of at most ten years`);
  if (ttl && !isWithin(ttl, MAX_DELAY)) throw refusal(`ttl is ${shown(ttl)}: ${duration}, above 0 and at most ten years`);
  if (timeout && !isWithin(timeout, MAX_TIMEOUT)) throw refusal(`timeout is ${shown(timeout)}: ${duration}, above 0 and at most a year`);
  if (ttl && wait >= milliseconds(ttl)) throw refusal(`the job would expire before it is due: write a ttl above ${wait} ms`);
}

/** @type {(headers: Fields) => void} */
function checkHeaders(headers) {
  const seen = new Set();
  const sizes = [];
  for (const [given, value] of Object.entries(headers)) {
    const name = given.toLowerCase();
    const isTrace = name === 'traceparent' || name === 'tracestate';
    if (!HEADER_NAME.test(given)) throw refusal(`the header name ${shown(given)} is not valid: use letters, digits and hyphens`, 'invalid_header');
    if (RESERVED.test(name)) throw refusal(`the header name ${shown(given)} is reserved: use another name`, 'invalid_header');
    if (seen.has(name)) throw refusal(`the header ${shown(name)} is given twice, with different capitalisation`, 'invalid_header');
    seen.add(name);
    checkText(`the header ${shown(name)}`, value, isTrace ? MAX_VALUE : MAX_HEADER_BYTES);
    if (!isTrace) sizes.push(name.length + Buffer.byteLength(value));
  }
  if (sizes.length > MAX_HEADERS || sizes.reduce((sum, size) => sum + size, 0) > MAX_HEADER_BYTES) {
    throw refusal(`a job can have at most ${MAX_HEADERS} headers, with ${MAX_HEADER_BYTES} bytes in total: put the rest into the payload`, 'invalid_header');
  }
}

module.exports = { checkJob };
