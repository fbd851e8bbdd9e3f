'use strict';
// Integers in a payload that a number cannot hold. They are bare digits in JSON, and BigInts in JavaScript.
// Node 20 has neither JSON.rawJSON nor the source text in a reviver, so they pass through JSON as strings with a random prefix.
const { builtin } = require('./builtin.js');

const LONG = 16; // digits; a number holds every shorter integer
const LONG_INTEGER = /(?<=^|[[,:\s])-?\d{16,}(?=$|[\]},\s])/g;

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
 * Returns the start and the end of each integer in valid JSON that a number would print with other digits. Some may be inside strings.
 * @type {(text: string) => [number, number][]}
 */
function findLongIntegers(text) {
  return [...text.matchAll(LONG_INTEGER)].filter(([digits]) => `${Number(digits)}` !== digits).map(({ 0: digits, index }) => [index, index + digits.length]);
}

/**
 * Returns those of the ordered spans that are not inside a string.
 * @type {(text: string, spans: [number, number][]) => [number, number][]}
 */
function outsideStrings(text, spans) {
  let [at, inString] = [0, false];
  return spans.filter(([start]) => {
    for (; at < start; at++) {
      if (text[at] === '\\') at++;
      else if (text[at] === '"') inString = !inString;
    }
    return !inString;
  });
}

/** @type {() => string} */
const newPrefix = () => builtin('node:crypto').randomUUID();

/**
 * Like JSON.parse, but returns a BigInt for each integer whose digits a number would change.
 * @type {(text: string) => any}
 */
function parseExact(text) {
  const value = JSON.parse(text); // only valid JSON can be searched
  if (!hasLongDigits(text) || !hasUnsafeNumber(value)) return value;
  const spans = outsideStrings(text, findLongIntegers(text));
  if (spans.length === 0) return value;
  const prefix = newPrefix();
  const parts = spans.map(([start, end], index) => `${text.slice(spans[index - 1]?.[1] ?? 0, start)}"${prefix}${text.slice(start, end)}"`);
  return JSON.parse(parts.join('') + text.slice(spans[spans.length - 1][1]), (_, member) => (
    typeof member === 'string' && member.startsWith(prefix) ? BigInt(member.slice(prefix.length)) : member
  ));
}

/**
 * Returns the JSON that `write` makes. Its replacer passes each BigInt through `bare`, and that BigInt then has no quotes.
 * @type {(write: (bare: (integer: bigint) => string) => string) => string}
 */
function withBareIntegers(write) {
  let prefix = '';
  const json = write((integer) => `${prefix ||= newPrefix()}${integer}`);
  return prefix ? json.replace(new RegExp(`"${prefix}(-?\\d+)"`, 'g'), '$1') : json;
}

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
  return withBareIntegers((bare) => JSON.stringify(value, (_, member) => (typeof member === 'bigint' ? bare(member) : member)));
}

module.exports = { parseExact, stringifyExact, withBareIntegers };
