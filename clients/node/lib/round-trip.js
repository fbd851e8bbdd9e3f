'use strict';
// Makes sure that a typed value arrives as it was sent, and is the same for every reader.
const { builtin } = require('./builtin.js');
const { isDeepStrictEqual, types } = builtin('node:util');
const { encode, readable } = require('./json.js');
const { validate } = require('./schemas.js');

/**
 * Returns a value's JSON. `loss` describes the first number or date that has become null in it, with the name of its field.
 * @type {(value: unknown) => { json: string, loss?: string }}
 */
function encodeTyped(value) {
  /** @type {Map<unknown, string[]>} */
  const paths = new Map();
  /** @type {string | undefined} */
  let loss;
  const json = encode('it', value, Infinity, function replace(key, member) {
    const written = readable.call(this, key, member);
    const path = () => paths.get(this)?.concat(key) ?? [];
    if (typeof written === 'number' ? !Number.isFinite(written) : written === null && types.isDate(this[key])) {
      loss ??= [path().join('.'), `${this[key]} would arrive as null`].filter(Boolean).join(': ');
    } else if (typeof written === 'object') {
      paths.set(written, path());
    }
    return written;
  });
  return { json, loss };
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
 * @type {(given: any, parsed: any) => unknown}
 */
function merge(given, parsed) {
  if (Array.isArray(given) && Array.isArray(parsed)) return parsed.map((item, index) => merge(given[index], item));
  if (isRecord(given) && isRecord(parsed)) {
    const fields = new Map(Object.entries(given));
    for (const [name, value] of Object.entries(parsed)) fields.set(name, merge(fields.get(name), value));
    return Object.fromEntries(fields);
  }
  if (parsed === undefined) return given;
  return given == null || ['string', 'number', 'boolean'].includes(typeof parsed) ? parsed : given;
}

/** @type {(value: unknown) => boolean} */
const isRecord = (value) => Object.prototype.toString.call(value) === '[object Object]';

module.exports = { encodeTyped, withDefaults };
