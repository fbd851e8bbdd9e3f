'use strict';
// The JSON of a payload, and of the values that a handler reports or stores.
const { builtin } = require('./builtin.js');
const { inspect, types } = builtin('node:util');
const { parseExact } = require('./integers.js');

/**
 * Returns a value as JSON of at most so many bytes, or throws an error that names it.
 * @type {(name: string, value: unknown, limit: number, replacer?: (this: any, key: string, value: unknown) => unknown) => string}
 */
function encode(name, value, limit, replacer = plain) {
  let json;
  try {
    json = JSON.stringify(value ?? null, replacer);
  } catch (cause) {
    throw new TypeError(`${name} cannot be written as JSON: ${inspect(cause).split('\n')[0]}`, { cause });
  }
  if (json === undefined) throw new TypeError(`${name} cannot be written as JSON: it is a ${typeof value}`);
  const size = Buffer.byteLength(json);
  if (size > limit) throw new RangeError(`${name} has ${size} bytes as JSON, but the limit is ${limit}`);
  return json;
}

/**
 * Replaces the ordinary values that JSON.stringify refuses, or turns into {}.
 * @type {(key: string, value: unknown) => unknown}
 */
function plain(_, value) {
  if (typeof value === 'bigint') return `${value}`; // a number would lose digits in most readers
  if (typeof value !== 'object') return value;
  if (types.isMap(value)) return Object.fromEntries(value);
  if (types.isSet(value)) return [...value];
  return types.isNativeError(value) ? { ...value, name: value.name, message: value.message } : value;
}

/**
 * A replacer for values that the handler reads back, such as those of steps. It refuses what would come back as something useless.
 * @type {(this: any, key: string, value: unknown) => unknown}
 */
function readable(key, value) {
  const original = this[key]; // before its toJSON
  if (isUnread(value)) throw new TypeError('it has a promise, a stream or a response: await or read that first');
  if (types.isUint8Array(original) || types.isDataView(original) || types.isAnyArrayBuffer(original)) {
    throw new TypeError("it has bytes: return a string, such as buffer.toString('base64')");
  }
  return types.isTypedArray(value) ? [...value] : plain(key, value);
}

/**
 * Reports whether a value is a promise, a stream, a blob or a response of fetch. JSON.stringify would turn it into {} or worse.
 * @type {(value: any) => boolean}
 */
function isUnread(value) {
  return ['then', 'pipe', 'getReader', 'arrayBuffer'].some((name) => typeof value?.[name] === 'function');
}

/**
 * Parses a payload. Its SyntaxError never quotes the text, which may be a secret, because errors are logged and stored.
 * @type {(text: string) => any}
 */
function parsePayload(text) {
  try {
    return parseExact(text);
  } catch (error) {
    if (!quotesText(error)) throw error;
  }
  // Such an error has no position. The shortest beginning of the text that causes it ends with the token.
  let [good, bad] = [0, text.length];
  while (bad - good > 1) {
    const length = (good + bad) >> 1;
    if (hasBadToken(text.slice(0, length))) bad = length;
    else good = length;
  }
  throw new SyntaxError(`Unexpected token in JSON at position ${good}`);
}

/** @type {(error: any) => boolean} */
const quotesText = (error) => error.message.endsWith('is not valid JSON');

/** @type {(text: string) => boolean} */
function hasBadToken(text) {
  try {
    JSON.parse(text);
    return false;
  } catch (error) {
    return quotesText(error);
  }
}

module.exports = { encode, isUnread, parsePayload, readable };
