'use strict';
const { publishBatch } = require('./lib/batch.js');
const { defineJob } = require('./lib/definitions.js');
const { FairleadError, Reject, RetryAfter, Snooze } = require('./lib/errors.js');
const { emit } = require('./lib/events.js');
const { cancel, job, jobs, purge, wait } = require('./lib/lookup.js');
const { setPlan } = require('./lib/plans.js');
const { publish } = require('./lib/publish.js');
const { outboxRow } = require('./lib/rows.js');
const { schedule, schedules, unschedule } = require('./lib/schedules.js');
const { signal } = require('./lib/signalling.js');
const { broadcast, subscribe } = require('./lib/topics.js');
const { ANY_TENANT } = require('./lib/values.js');
const { work } = require('./lib/work.js');

module.exports = { defineJob, publish, publishBatch, outboxRow, emit, work, job, jobs, wait, signal, cancel, purge, broadcast, subscribe, schedule, schedules, unschedule, setPlan, ANY_TENANT, Reject, RetryAfter, Snooze, FairleadError };
