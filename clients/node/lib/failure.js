'use strict';
// Describes an error within the size of a reason, keeping what helps most to find its cause.
const { builtin } = require('./builtin.js');
const { inspect, types } = builtin('node:util');

const MAX_REASON = 4096; // bytes that an agent keeps
const MAX_SUMMARY = 1000; // bytes of it for the error's text, if there is more to tell
const MAX_PART = 300; // bytes for a cause's text, or for a frame
const MAX_CAUSES = 6;
const MAX_VISITED = 100; // a getter can make up causes for ever
const V8_FRAMES = 10; // what V8 records unless it is told otherwise
const MAX_FRAMES = 100;

// What is kept first when not everything fits.
const [TITLE, INNERMOST, APP, LIBRARY] = [0, 1, 2, 3];

// The folder of this file as stacks spell it. A bundle has none: its frames cannot be told from the app's.
const OWN_FOLDER = /([^\s(]+\/lib\/)failure\.js:/.exec(`${new Error().stack}`)?.[1];

/** @typedef {{ rank: number, depth: number, text: string }} Line */

/** @type {(value: unknown) => value is Error} */
const isError = (value) => value instanceof Error || types.isNativeError(value);

/** @type {(problem: unknown) => string} */
const title = (problem) => (isError(problem) || typeof problem === 'string' ? `${problem}` : inspect(problem));

/** Returns what an AggregateError holds. @type {(problem: any) => unknown[]} */
const members = (problem) => (problem?.name === 'AggregateError' && Array.isArray(problem.errors) ? problem.errors : []);

/**
 * Returns an error's text and frames, followed by those of its causes. A given `text` replaces the error's own, and is kept whole.
 * @type {(problem: unknown, text?: string) => string}
 */
function describe(problem, text) {
  const lines = frames(problem);
  for (const [cause, relation] of causes(problem)) {
    lines.push({ rank: TITLE, depth: 0, text: cut(`${relation} ${title(cause)}`, MAX_PART) }, ...frames(cause));
  }
  if (lines.length === 0) return text ?? cut(title(problem));
  const head = text ?? cut(title(problem), MAX_SUMMARY);
  let room = MAX_REASON - Buffer.byteLength(head);
  const kept = new Set(lines.toSorted((a, b) => a.rank - b.rank || a.depth - b.depth).filter((line) => (room -= Buffer.byteLength(line.text) + 1) >= 0));
  return [head, ...lines.filter((line) => kept.has(line)).map((line) => line.text)].join('\n');
}

/** Returns the first causes and the last, which is the root. @type {(problem: unknown) => [unknown, string][]} */
function causes(problem) {
  const found = new Map([[problem, '']]);
  for (const one of found.keys()) { // it grows meanwhile
    if (!isError(one) || found.size > MAX_VISITED) continue;
    for (const member of members(one)) if (!found.has(member)) found.set(member, 'Contains');
    if (one.cause !== undefined && !found.has(one.cause)) found.set(one.cause, 'Caused by');
  }
  return [...found].slice(1).filter((_, index, all) => index < MAX_CAUSES - 1 || index === all.length - 1);
}

/** Returns the frames outside Node and this package, the innermost first. @type {(problem: unknown) => Line[]} */
function frames(problem) {
  if (!isError(problem)) return [];
  const all = `${problem.stack}`.split('\n')
    .filter((line) => line.startsWith('    at ') && !/node:(internal|async_hooks)/.test(line) && !(OWN_FOLDER && line.includes(OWN_FOLDER)));
  const firstOfApp = all.findIndex((line) => !line.includes('node_modules'));
  return all.map((line, depth) => {
    const rank = line.includes('node_modules') ? LIBRARY : APP;
    return { rank: depth === 0 || depth === firstOfApp ? INNERMOST : rank, depth, text: cut(line, MAX_PART) };
  });
}

/** @type {(text: string, size?: number) => string} */
function cut(text, size = MAX_REASON) {
  const bytes = Buffer.allocUnsafe(size);
  return bytes.toString('utf8', 0, bytes.write(`${text}`)); // write leaves out a character that does not fit whole
}

/**
 * Has V8 record enough frames to reach the app's own from deep in a library. A limit that the app has chosen stays.
 * @returns {void}
 */
function deepenStacks() {
  if (Error.stackTraceLimit === V8_FRAMES) Reflect.set(Error, 'stackTraceLimit', MAX_FRAMES); // an assignment throws if Error is frozen
}

module.exports = { cut, deepenStacks, describe, members };
