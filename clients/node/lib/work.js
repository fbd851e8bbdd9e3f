'use strict';
const { builtin } = require('./builtin.js');
const { setMaxListeners } = builtin('node:events');
const { randomUUID } = builtin('node:crypto');
const { constants } = builtin('node:os');
const { inspect } = builtin('node:util');
const { MessageChannel } = builtin('node:worker_threads');
const { Acks } = require('./acks.js');
const { setTimeout } = require('./clock.js');
const { indexByKind } = require('./definitions.js');
const { deepenStacks } = require('./failure.js');
const { connect } = require('./helper.js');
const { byKind } = require('./kinds.js');
const { log } = require('./log.js');
const { around } = require('./middleware.js');
const { Offers } = require('./offers.js');
const { Runner } = require('./runner.js');
const { duration, lacksNetwork, pathOf, requireNetwork } = require('./socket.js');
const { milliseconds, refuseOptions } = require('./values.js');

const SIGNALS = ['SIGTERM', 'SIGINT'];
// Within this many ms another signal is the same request to stop: a terminal signals the whole group, and npm forwards it too.
const ECHO = 500;
const heeding = new Set(); // workers that stop at these signals
const LAST_WORDS = 5000; // ms that a program has for its own clean-up, before abandoned handlers no longer keep its process alive
const unfinished = new Set(); // workers that run, or have left a handler behind
let working = 0;
let mustExit = false; // a signal has come, for which the program has no listener of its own
// All copies of this package give the process the same name, by which the agent knows which jobs crash together.
const PROCESS_NAME = Symbol.for('fairlead.process');

async function work(capsule, handler, { signal, onError, allFailures, middleware = [], ...options } = {}) {
  const handle = typeof handler === 'function' ? handler : byKind(Array.isArray(handler) ? indexByKind(handler) : handler);
  const settings = checked(capsule, options);
  const wrapped = around(middleware, handle);
  if (lacksNetwork()) await requireNetwork(settings.socket); // the helper thread could still take jobs, whose calls would all fail
  if (signal?.aborted) return;
  deepenStacks();
  const { port1, port2 } = new MessageChannel();
  const ackMemory = Acks.memoryFor(settings.concurrency);
  const offerMemory = settings.prefetch > 0 ? Offers.memoryFor(settings.concurrency) : undefined;
  const worker = new Runner(port1, new Acks(ackMemory), offerMemory && new Offers(offerMemory), wrapped, { onError, allFailures }, settings.socket);
  const stop = () => worker.stop();
  if (signal) {
    setMaxListeners(0, signal); // any number of workers may stop with it
    signal.addEventListener('abort', stop);
  } else heed(worker);
  working++;
  unfinished.add(worker);
  try {
    await Promise.all([worker.run(), connect(port2, { ...settings, ackMemory, offerMemory })]);
  } finally {
    signal?.removeEventListener('abort', stop);
    unheed(worker);
    working--;
    for (const one of unfinished) if (one.isOver()) unfinished.delete(one);
    if (mustExit && working === 0 && unfinished.size > 0) setTimeout(exitIfStuck, LAST_WORDS).unref();
  }
}

// exitIfStuck ends a process that an abandoned handler keeps alive, as with a request that never gets its response.
function exitIfStuck() {
  if (working > 0 || [...unfinished].every((worker) => worker.isOver())) return;
  log('fairlead: exiting, because the workers have stopped, and an abandoned handler still runs');
  process.exit();
}

function checked(capsule, { concurrency = 10, prefetch = 0, lease, socket, abandonAfter = 5000, helper = true, ...unknown }) {
  if (!(Number.isInteger(concurrency) && concurrency >= 1 && concurrency <= 10_000)) {
    throw new RangeError(`concurrency is ${concurrency}: it has to be a whole number from 1 to 10000`);
  }
  if (!(Number.isInteger(prefetch) && prefetch >= 0 && prefetch <= 100_000)) {
    throw new RangeError(`prefetch is ${inspect(prefetch)}: it has to be a whole number from 0 to 100000`);
  }
  refuseOptions('work', unknown);
  for (const [name, value] of Object.entries({ lease, abandonAfter })) {
    if (!(milliseconds(value ?? 0) >= 0)) throw new TypeError(`${name} is ${value}: write milliseconds, or text such as '30s'`);
  }
  return {
    capsule: `${capsule}`, concurrency, prefetch, helper, socket: pathOf(socket), processName: globalThis[PROCESS_NAME] ??= randomUUID(),
    lease: lease ? duration(milliseconds(lease)) : undefined, abandonAfter: milliseconds(abandonAfter),
  };
}

function heed(worker) {
  if (heeding.size === 0) for (const name of SIGNALS) process.on(name, stopAll);
  heeding.add(worker);
}

function unheed(worker) {
  if (heeding.delete(worker) && heeding.size === 0) for (const name of SIGNALS) process.off(name, stopAll);
}

// stopAll leaves the next signal, unless it is an echo, to Node, which ends the process.
function stopAll(signal) {
  mustExit = process.listenerCount(signal) === 1;
  const ignore = () => {};
  for (const name of SIGNALS) {
    process.on(name, ignore);
    setTimeout(() => {
      process.off(name, ignore);
      // The first process of a container gets only the signals that it handles.
      if (process.pid === 1 && process.listenerCount(name) === 0) process.once(name, () => process.exit(128 + constants.signals[name]));
    }, ECHO).unref();
  }
  for (const worker of heeding) {
    unheed(worker);
    worker.stop();
  }
}

module.exports = { work };
