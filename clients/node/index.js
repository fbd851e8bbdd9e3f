'use strict';
const { publishBatch } = require('./lib/batch.js');
const { FairleadError, Reject, RetryAfter, Snooze } = require('./lib/errors.js');
const { cancel, job, jobs, wait } = require('./lib/lookup.js');
const { publish } = require('./lib/publish.js');
const { work } = require('./lib/work.js');

module.exports = { publish, publishBatch, work, job, jobs, wait, cancel, Reject, RetryAfter, Snooze, FairleadError };
