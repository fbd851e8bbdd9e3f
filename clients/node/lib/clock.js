'use strict';
// The real timers and clocks. Test runners replace the global ones with fakes that stand still, but the agent keeps real time.
const { builtin } = require('./builtin.js');
const { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } = builtin('node:timers');
const { setTimeout: sleep } = builtin('node:timers/promises');
const { performance } = builtin('node:perf_hooks');

/**
 * Returns the Unix time in milliseconds. The global Date may be a fake already when this file is loaded; that of a new context never is.
 * @type {() => number}
 */
const unixNow = builtin('node:vm').runInNewContext('Date.now');

module.exports = { clearInterval, clearTimeout, performance, setImmediate, setInterval, setTimeout, sleep, unixNow };
