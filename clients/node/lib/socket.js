'use strict';
const { builtin } = require('./builtin.js');
const http = builtin('node:http');
const net = builtin('node:net');
const { discover } = require('./discovery.js');
const { FairleadError } = require('./errors.js');
const { BareCalls, LAST_WORDS } = require('./bare-calls.js');
const { HttpCalls } = require('./http-calls.js');

// The agent closes a connection that idles for five minutes. These are given up before, so that no request meets that. An agent that is asked
// answers within 30 s, and pings sessions every 15 s: one that is silent for longer than this stands still.
const idle = { keepAlive: true, timeout: 60_000 };
// Pulls wait on their connections, and publishers must not wait for those. An agent takes 1024 connections.
const short = { ...idle, maxSockets: 64 };
const pools = { work: new HttpCalls(idle), pull: new BareCalls({ ...idle, maxSockets: Infinity }), publish: new BareCalls(short), traced: new HttpCalls(short) };

// pathOf returns the path in an address: unix:///path or just a path. Without an address it is '', and each request looks for the agent.
function pathOf(address = process.env.FAIRLEAD_SOCKET || '') {
  const path = address.replace(/^unix:(\/\/)?/, '');
  if (/^\w+:\/\//.test(path)) throw new TypeError(`${address} is not a Unix socket: write unix:///path`);
  return path;
}

// duration writes milliseconds as the agent reads them.
const duration = (ms) => {
  if (Number.isNaN(Math.round(ms))) throw new TypeError(`duration ${ms}: write milliseconds, as a number`);
  return `${Math.round(ms)}ms`;
};

// open sends a request and resolves with the answer as soon as that begins. `sent` gets the request, and writes the body of an endless one.
async function open(configured, { pool = pools.work, body, sent, endless = false, hangUp = false, ...options }) {
  const socketPath = configured || discover();
  const offered = options.headers?.Expect;
  const answer = await new Promise((resolve, reject) => {
    const request = pool.request(socketPath, { ...options, signal: hangUp ? undefined : options.signal }, endless);
    if (hangUp) hangUpAt(options.signal, request);
    request.on('response', resolve);
    request.on('timeout', () => request.destroy(new Error(`it was silent for ${pool.options.timeout} ms`)));
    request.on('error', (problem) => {
      // The agent was replaced while this thread was busy, and has got nothing of this.
      if (pool === pools.traced && request.reusedSocket && problem.code === 'EPIPE') resolve(open(socketPath, { pool, body, ...options }));
      else reject(lost(socketPath, offered && !request.writableEnded ? Object.assign(problem, { unsent: true }) : problem));
    });
    if (offered) request.once('continue', () => request.end(body));
    else if (!endless) request.end(body);
    sent?.(request);
  });
  if (answer.statusCode < 400) return answer;
  throw refused(socketPath, answer.statusCode, await read(socketPath, answer));
}

// hangUpAt has a signal tell the agent that nobody waits for this answer any more. What it has written already still arrives.
function hangUpAt(signal, request) {
  const leave = () => {
    if (request.destroyed) return;
    request.setTimeout(LAST_WORDS, () => request.destroy());
    if (request.socket) request.socket.end();
    else request.once('socket', (socket) => socket.end());
  };
  signal.addEventListener('abort', leave);
  request.on('close', () => signal.removeEventListener('abort', leave));
}

// intercepted reports whether http.request is not Node's own. Mocks replace it, and so do tracers, which join a job to its publisher's trace.
// They may have done so before this package was loaded, so only its source tells. If Node rewrites that, calls are merely slower.
const intercepted = () => !/^function request\([^)]*\) \{\s*return new ClientRequest\([^)]*\);\s*\}$/.test(Function.prototype.toString.call(http.request));

// exchange sends a request and resolves with the headers and the whole body of the answer.
async function exchange(configured, options) {
  const socketPath = configured || discover();
  const { pool } = options;
  if (!(pool instanceof BareCalls)) {
    const answer = await open(socketPath, options);
    return { header: (name) => answer.headers[name], body: await read(socketPath, answer) };
  }
  if (intercepted()) return exchange(socketPath, { ...options, pool: pool === pools.publish ? pools.traced : pools.work });
  const answer = await pool.send(socketPath, options).catch((problem) => { throw lost(socketPath, problem); });
  if (answer.status >= 400) throw refused(socketPath, answer.status, answer.body);
  return answer;
}

// call sends a request and resolves with the whole body of the answer.
const call = async (configured, options) => (await exchange(configured, options)).body;

// lines yields each line of JSON of an answer when it comes.
async function* lines(answer) {
  let rest = '';
  for await (const part of answer.setEncoding('utf8')) {
    const whole = (rest + part).split('\n');
    rest = whole.pop();
    for (const line of whole) yield JSON.parse(line);
  }
}

const queuePath = (queue) => `/v1/queues/${encodeURIComponent(queue)}`;

async function read(socketPath, answer) {
  const parts = [];
  try {
    for await (const part of answer) parts.push(part);
  } catch (problem) {
    throw lost(socketPath, problem);
  }
  return parts.length === 1 ? parts[0] : Buffer.concat(parts);
}

function refused(socketPath, status, body) {
  try {
    const { code, message, reason } = JSON.parse(body).error;
    return new FairleadError(code, message, { status, reason });
  } catch {
    return new FairleadError('internal', `${socketPath} answered ${status}: ${body.toString('utf8', 0, 200)}`, { status });
  }
}

/** Reports whether Node's permission model is on, and does not allow sockets. With --permission-audit, they work nonetheless. */
const lacksNetwork = () => process.permission?.has('net') === false;

/**
 * Rejects if Node's permission model keeps this process from the socket. An absent agent is no error.
 * @type {(configured: string) => Promise<void>}
 */
async function requireNetwork(configured) {
  const socketPath = configured || discover();
  const socket = net.connect(socketPath);
  const problem = await new Promise((resolve) => { socket.on('connect', resolve).on('error', resolve); });
  socket.destroy();
  if (problem?.code === 'ERR_ACCESS_DENIED') throw lost(socketPath, problem);
}

function lost(socketPath, cause) {
  if (cause instanceof FairleadError) return cause;
  if (cause.code === 'ERR_ACCESS_DENIED' && lacksNetwork()) {
    return new FairleadError('forbidden', "Node's permission model keeps this process from the agent's socket: start Node with --allow-net", { cause });
  }
  const [code, what] = cause.syscall !== 'connect' ? ['outcome_unknown', `the agent did not respond: ${cause.message}`]
    : cause.code === 'EACCES' ? ['forbidden', "this user may not open the socket: check listen.mode in the agent's configuration"]
      : ['no_agent', `no agent answers here (${cause.code}): start one (fairlead run --dev), or set FAIRLEAD_SOCKET to its socket`];
  return new FairleadError(code, `${socketPath}: ${what}`, { cause });
}

module.exports = { call, duration, exchange, lacksNetwork, lines, open, pathOf, pools, queuePath, requireNetwork };
