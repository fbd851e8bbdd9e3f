'use strict';
// The JSON of the values that a handler reports or stores.
const { builtin } = require('./builtin.js');
const { inspect, types } = builtin('node:util');

/**
 * Returns a value as JSON of at most so many bytes, or throws an error that names it.
 * @type {(name: string, value: unknown, limit: number) => string}
 */
function encode(name, value, limit) {
  let json;
  try {
    json = JSON.stringify(value ?? null, plain);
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

module.exports = { encode };
