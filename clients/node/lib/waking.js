'use strict';
// The waking time of a sleep. All numbers are milliseconds, and NaN stands for a value that is not valid.
const { builtin } = require('./builtin.js');
const { types } = builtin('node:util');
const { milliseconds } = require('./values.js');

const RFC_3339 = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/;

/**
 * Returns the length of a sleep. As in a snooze, text needs a unit, because a bare number in a header means seconds.
 * @type {(duration: unknown) => number}
 */
function lengthOf(duration) {
  const lacksUnit = typeof duration === 'string' && !Number.isNaN(Number(duration));
  return lacksUnit ? NaN : Math.ceil(milliseconds(duration ?? NaN));
}

/**
 * Returns the Unix time of a Date or of RFC 3339 text.
 * @type {(time: unknown) => number}
 */
function unixTime(time) {
  if (types.isDate(time)) return time.getTime();
  return typeof time === 'string' && RFC_3339.test(time) ? Date.parse(time) : NaN;
}

module.exports = { lengthOf, unixTime };
