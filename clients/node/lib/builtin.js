'use strict';

/** Each name is spelled out, because bundlers resolve these calls. @type {Record<string, () => any>} */
const legacy = {
  'node:async_hooks': () => require('node:async_hooks'),
  'node:crypto': () => require('node:crypto'),
  'node:events': () => require('node:events'),
  'node:fs': () => require('node:fs'),
  'node:http': () => require('node:http'),
  'node:inspector': () => require('node:inspector'),
  'node:net': () => require('node:net'),
  'node:os': () => require('node:os'),
  'node:path': () => require('node:path'),
  'node:perf_hooks': () => require('node:perf_hooks'),
  'node:timers': () => require('node:timers'),
  'node:timers/promises': () => require('node:timers/promises'),
  'node:util': () => require('node:util'),
  'node:vm': () => require('node:vm'),
  'node:worker_threads': () => require('node:worker_threads'),
};

/**
 * Loads a module of Node. In a bundle that is an ES module, require only throws; Node has had the alternative since 20.16.
 * @type {typeof process.getBuiltinModule}
 */
const builtin = (/** @type {string} */ name) => (process.getBuiltinModule ? process.getBuiltinModule(name) : legacy[name]());

module.exports = { builtin };
