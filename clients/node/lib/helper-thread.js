'use strict';
// The entry point of the helper thread; see helper.js.
const { parentPort } = require('node:worker_threads');
const { Worker } = require('./worker.js');

parentPort?.on('message', ({ port, settings }) => new Worker(port, settings).run());
parentPort?.postMessage('ready');
