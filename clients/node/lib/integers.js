'use strict';
// Integers in a payload that a number cannot hold. They are bare digits in JSON, and BigInts in JavaScript.

const LONG = 16; // digits; a number holds every shorter integer
const LONG_INTEGER = /^-?\d{16,}$/;

/** @type {(text: string, at: number) => boolean} */
function isDigit(text, at) {
  const code = text.charCodeAt(at);
  return code >= 48 && code <= 57;
}

/**
 * Reports whether a text has 16 digits in a row. Every payload passes through it, so it reads only every 16th character until it meets a digit.
 * @type {(text: string) => boolean}
 */
function hasLongDigits(text) {
  for (let at = LONG - 1; at < text.length; at += LONG) {
    if (!isDigit(text, at)) continue;
    let start = at;
    while (start > 0 && isDigit(text, start - 1)) start--;
    while (at + 1 < text.length && isDigit(text, at + 1)) at++;
    if (at + 1 - start >= LONG) return true;
  }
  return false;
}

/**
 * Reports whether parsed JSON has a number beyond the safe integers. Most long digits are fractions, and this rules them out quickly.
 * @type {(value: unknown) => boolean}
 */
function hasUnsafeNumber(value) {
  const lists = [[value]];
  for (const members of lists) {
    for (let index = 0; index < members.length; index++) {
      const member = members[index];
      if (typeof member === 'number' && Math.abs(member) > Number.MAX_SAFE_INTEGER) return true;
      if (typeof member === 'object' && member !== null) lists.push(Array.isArray(member) ? member : Object.values(member));
    }
  }
  return false;
}

/**
 * A reviver that returns a BigInt for an unsafe integer, unless it is written with a point or an exponent.
 * @type {(key: string, value: unknown, context?: { source?: string }) => unknown}
 */
function reviveInteger(_, value, { source = '' } = {}) {
  return typeof value === 'number' && !Number.isSafeInteger(value) && LONG_INTEGER.test(source) ? BigInt(source) : value;
}

/**
 * Like JSON.parse, but returns a BigInt for each unsafe integer.
 * @type {(text: string) => any}
 */
function parseExact(text) {
  const value = JSON.parse(text); // a reviver would slow down every payload
  return hasLongDigits(text) && hasUnsafeNumber(value) ? JSON.parse(text, reviveInteger) : value;
}

/**
 * Returns what a replacer gives JSON.stringify, so that it writes the integer without quotes.
 * @type {(integer: bigint) => unknown}
 */
const bare = (integer) => JSON.rawJSON(`${integer}`);

/**
 * Like JSON.stringify, but writes a BigInt as bare digits.
 * @type {(value: unknown) => string | undefined}
 */
function stringifyExact(value) {
  try {
    return JSON.stringify(value); // a replacer would slow down every payload
  } catch (error) {
    if (!/BigInt/.test(/** @type {Error} */ (error)?.message)) throw error;
  }
  return JSON.stringify(value, (_, member) => (typeof member === 'bigint' ? bare(member) : member));
}

module.exports = { bare, parseExact, stringifyExact };
