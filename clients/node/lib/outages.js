'use strict';
// Inside a handler, a call waits through an outage of the agent. Otherwise its job would fail, and repeat all that it has done.
const { builtin } = require('./builtin.js');
const { AsyncLocalStorage } = builtin('node:async_hooks');
const net = builtin('node:net');
const { performance, sleep } = require('./clock.js');
const { discover } = require('./discovery.js');
const { FairleadError } = require('./errors.js');
const socket = require('./socket.js');

const FIRST_BACKOFF = 50; // ms before a request is repeated; it doubles up to MAX_BACKOFF
const MAX_BACKOFF = 500;
// How often a call is repeated after the agent has failed to answer it. The call itself may be the reason, as when it is too large.
const MAX_UNANSWERED = 3;
// How many ms a call waits while its worker is stopping. The agent may have stopped for good, and a supervisor is waiting.
const STOPPING_PATIENCE = 10_000;

/**
 * @typedef {object} Running A delivery, as the calls of its handler see it. It has no payload, because its context can outlive the job.
 * @property {string} token
 * @property {string} socket the path of its worker's agent; '' is looked up
 * @property {boolean} over the job is revoked, or its handler has ended
 * @property {() => boolean} [isStopping] reports whether its worker is stopping
 * @property {import('node:async_hooks').AsyncResource} [scope] the innermost context that its middleware has entered, if the worker has an onError
 */
/** @typedef {(error: FairleadError) => boolean | Promise<boolean>} Outlasts reports whether a call should be made again after an error */
/** @typedef {'always' | 'unread' | 'unsent'} AfterLoss */
/** @typedef {Omit<import('./bare-calls.js').Request, 'headers'> & { pool: object, headers?: object }} Request */

/** @type {import('node:async_hooks').AsyncLocalStorage<Running>} */
const running = new AsyncLocalStorage();

/** @type {(error: FairleadError) => boolean} */
const isAbsent = ({ code, status }) => code === 'no_agent' || status === 503;

/** @type {Set<string>} the sockets whose latest answer has said that their agent is draining */
const draining = new Set();

/** Reports whether the agent has never asked for the body of a request. @type {(error: FairleadError) => boolean} */
const isUnsent = (error) => Object(error.cause).unsent === true;

/**
 * Reports whether the agent has closed the connection before it had read the whole request. A Unix socket is reset only then.
 * @type {(error: FairleadError) => boolean}
 */
function isUnread(error) {
  const { code, syscall } = Object(error.cause);
  return isUnsent(error) || (Boolean(syscall) && (code === 'EPIPE' || code === 'ECONNRESET'));
}

/**
 * Makes a call, and makes it again for as long as `outlasts` accepts its errors.
 * @type {<T>(attempt: () => Promise<T>, outlasts: Outlasts) => Promise<T>}
 */
async function repeat(attempt, outlasts) {
  let unknown;
  for (let backoff = FIRST_BACKOFF; ; backoff = Math.min(2 * backoff, MAX_BACKOFF)) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof FairleadError)) throw error;
      if (!await outlasts(error)) throw unknown && isAbsent(error) ? unknown : error; // an absent agent promises that nothing was done
      if (error.code === 'outcome_unknown' && !isUnread(error)) unknown = error;
    }
    await sleep(backoff * (1 + Math.random()) / 2);
  }
}

/**
 * Returns the decision for one call on a socket. `afterLoss` says which requests are sent again if the answer is lost: 'always' those that
 * do no harm twice, 'unread' those that have no effect until they are complete, and 'unsent' the others, whose body must not have left.
 * @type {(path: string, afterLoss: AfterLoss) => Outlasts}
 */
function outage(path, afterLoss) {
  const job = running.getStore();
  const began = performance.now();
  let unanswered = 0;
  let ownAgentAnswered = false;
  return async (error) => {
    if (job?.isStopping?.() && performance.now() - began > STOPPING_PATIENCE) job.over = true;
    if (!job || job.over) return false;
    if (error.code === 'outcome_unknown') {
      return { always: true, unread: isUnread(error), unsent: isUnsent(error) }[afterLoss] && ++unanswered <= MAX_UNANSWERED;
    }
    if (!isAbsent(error) || error.reason) return false; // a full store has a reason, and gets its room from jobs that end
    // Another socket may never get an agent. So give up if the worker's own was there before and after an attempt.
    const before = ownAgentAnswered;
    ownAgentAnswered = path !== job.socket && await accepts(job.socket || discover());
    return !(before && ownAgentAnswered);
  };
}

/** @type {(path: string) => Promise<boolean>} */
const accepts = (path) => new Promise((resolve) => {
  const probe = net.connect({ path }, () => {
    probe.destroy();
    resolve(true);
  }).on('error', () => resolve(false));
});

/**
 * Sends a request, and resolves with the whole body of the answer. Inside a handler, it waits through an outage.
 * @type {(path: string, request: Request, afterLoss?: AfterLoss) => Promise<any>}
 */
function call(path, request, afterLoss = ['GET', 'PUT'].includes(request.method ?? 'GET') ? 'always' : 'unread') {
  return running.getStore() ? repeat(() => offer(path, request), outage(path, afterLoss)) : socket.call(path, request);
}

/**
 * Sends a handler's request. A stopping agent can read a request and drop it, which looks like a lost answer. But it serves one whose body
 * it has asked for.
 * @type {(path: string, request: Request) => Promise<Buffer>}
 */
async function offer(path, request) {
  const careful = draining.has(path) && request.body?.length;
  const answer = await socket.exchange(path, careful ? { ...request, headers: { ...request.headers, Expect: '100-continue' } } : request);
  if (answer.header('fairlead-state') === 'draining') draining.add(path);
  else draining.delete(path);
  return answer.body;
}

module.exports = { call, outage, repeat, running };
