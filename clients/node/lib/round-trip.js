'use strict';
// Finds what JSON changes in a typed value, and makes sure that the value is the same for every reader.
const { builtin } = require('./builtin.js');
const { isDeepStrictEqual, types } = builtin('node:util');
const { bare, parseExact } = require('./integers.js');
const { encode, readable } = require('./json.js');
const { validatePayload } = require('./payload-schemas.js');
const { validateStored } = require('./stored-schemas.js');

/** @typedef {{ path: string[], value: unknown }} Loss */
/** @typedef {import('../index.js').StandardSchema} Schema */

/**
 * @typedef {object} Format how a typed value is written and read
 * @property {boolean} bareIntegers whether a BigInt becomes bare digits, and not text
 * @property {(json: string) => any} parse
 * @property {(schema: Schema, json: string, refuse: (problem: string) => Error) => Promise<any>} read parses and validates
 */

/** @type {Format} */
const OUTPUT = { bareIntegers: false, parse: (json) => JSON.parse(json), read: (schema, json, refuse) => validateStored(schema, JSON.parse(json), refuse) };

/** @type {Format} */
const PAYLOAD = { bareIntegers: true, parse: parseExact, read: (schema, json, refuse) => validatePayload(schema, () => parseExact(json), refuse) };

/** The format for a payload's schema that takes no BigInt. @type {Format} */
const TEXT_PAYLOAD = { ...PAYLOAD, bareIntegers: false };

/**
 * Returns a value's JSON. `losses` lists the numbers and dates that have become null in it.
 * @type {(value: unknown, format: Format) => { json: string, losses: Loss[], hasBareIntegers: boolean }}
 */
function encodeTyped(value, { bareIntegers }) {
  /** @type {Map<unknown, string[]>} */
  const paths = new Map();
  /** @type {Loss[]} */
  const losses = [];
  let hasBareIntegers = false;
  const json = encode('it', value, Infinity, function replace(key, member) {
    if (bareIntegers && typeof member === 'bigint') {
      hasBareIntegers = true;
      return bare(member);
    }
    const written = readable.call(this, key, member);
    const path = () => paths.get(this)?.concat(key) ?? [];
    if (typeof written === 'number' ? !Number.isFinite(written) : written === null && types.isDate(this[key])) {
      losses.push({ path: path(), value: this[key] });
    } else if (typeof written === 'object') {
      paths.set(written, path());
    }
    return written;
  });
  return { json, losses, hasBareIntegers };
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
 * @type {(schema: Schema, format: Format, json: string, parsed: unknown) => Promise<string>}
 */
async function withDefaults(schema, format, json, parsed) {
  /** @type {(text: string) => Promise<boolean>} */
  const parsesAlike = async (text) => isDeepStrictEqual(await format.read(schema, text, Error), parsed);
  try {
    const merged = encodeTyped(merge(format.parse(json), parsed), format).json;
    return merged !== json && await parsesAlike(encodeTyped(parsed, format).json) && await parsesAlike(merged) ? merged : json;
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

module.exports = { OUTPUT, PAYLOAD, TEXT_PAYLOAD, describeLoss, encodeTyped, withDefaults };
