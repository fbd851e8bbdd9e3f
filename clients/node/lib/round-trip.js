'use strict';
// Finds what JSON changes in a typed value, and makes sure that the value is the same for every reader.
const { builtin } = require('./builtin.js');
const { isDeepStrictEqual, types } = builtin('node:util');
const { encode, readable } = require('./json.js');
const { validate } = require('./schemas.js');

/** @typedef {{ path: string[], value: unknown }} Loss */

/**
 * Returns a value's JSON. `losses` lists the numbers and dates that have become null in it.
 * @type {(value: unknown) => { json: string, losses: Loss[] }}
 */
function encodeTyped(value) {
  /** @type {Map<unknown, string[]>} */
  const paths = new Map();
  /** @type {Loss[]} */
  const losses = [];
  const json = encode('it', value, Infinity, function replace(key, member) {
    const written = readable.call(this, key, member);
    const path = () => paths.get(this)?.concat(key) ?? [];
    if (typeof written === 'number' ? !Number.isFinite(written) : written === null && types.isDate(this[key])) {
      losses.push({ path: path(), value: this[key] });
    } else if (typeof written === 'object') {
      paths.set(written, path());
    }
    return written;
  });
  return { json, losses };
}

/**
 * Describes the first loss, with the name of its field. It ignores the fields that a schema has stripped from its parsed value.
 * @type {(losses: Loss[], parsed: any) => string | undefined}
 */
function describeLoss(losses, parsed) {
  const loss = losses.find(({ path }) => parsed === undefined || path.reduce((part, name) => part?.[name], parsed) !== undefined);
  return loss && [loss.path.join('.'), `${loss.value} arrives as null`].filter(Boolean).join(': ');
}

/**
 * Returns the JSON of what a schema has parsed, so that a default is generated only once. If that value does not parse to itself, as
 * after most transforms, it returns the given JSON.
 * @type {(schema: import('../index.js').StandardSchema, json: string, parsed: unknown) => Promise<string>}
 */
async function withDefaults(schema, json, parsed) {
  /** @type {(text: string) => Promise<boolean>} */
  const parsesAlike = async (text) => isDeepStrictEqual(await validate(schema, JSON.parse(text), Error), parsed);
  try {
    const merged = encodeTyped(merge(JSON.parse(json), parsed)).json;
    return merged !== json && await parsesAlike(encodeTyped(parsed).json) && await parsesAlike(merged) ? merged : json;
  } catch {
    return json; // the parsed value has no JSON, or the schema does not accept its own result
  }
}

/**
 * Lays a parsed value over the JSON that was given. Another reader may need the fields that this schema strips, and the original
 * form of those that it converts to a type that JSON lacks, such as Date.
 *
 * A schema can sort or filter a list, so its items may not correspond. They only gain absent fields, as `keepsGiven` says.
 * @type {(given: any, parsed: any, keepsGiven?: boolean) => unknown}
 */
function merge(given, parsed, keepsGiven = false) {
  if (Array.isArray(given) && Array.isArray(parsed)) return given.map((item, index) => merge(item, parsed[index], keepsGiven || given.length > 1));
  if (isRecord(given) && isRecord(parsed)) {
    const fields = new Map(Object.entries(given));
    for (const [name, value] of Object.entries(parsed)) fields.set(name, merge(fields.get(name), value, keepsGiven));
    return Object.fromEntries(fields);
  }
  if (parsed === undefined || keepsGiven && given !== undefined) return given;
  return given == null || ['string', 'number', 'boolean'].includes(typeof parsed) ? parsed : given;
}

/** @type {(value: unknown) => boolean} */
const isRecord = (value) => Object.prototype.toString.call(value) === '[object Object]';

module.exports = { describeLoss, encodeTyped, withDefaults };
