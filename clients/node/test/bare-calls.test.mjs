import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { getEventListeners, once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import http, { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { publish } from 'fairlead';
import { Answer } from '../lib/answer.js';
import { BareCalls } from '../lib/bare-calls.js';

async function serve(t, handler) {
  const folder = mkdtempSync(`${tmpdir()}/fl`);
  const server = createServer({ keepAliveTimeout: 0 }, handler).listen(`${folder}/s`);
  t.after(() => { server.closeAllConnections(); server.close(); rmSync(folder, { recursive: true }); });
  await once(server, 'listening');
  let connections = 0;
  server.on('connection', () => { connections++; });
  return { server, socket: `${folder}/s`, connections: () => connections };
}

const OK = 'HTTP/1.1 200 OK\r\n';

test('an answer is the same however it is cut', () => {
  const answers = [
    [`${OK}Content-Length: 6\r\n\r\na\r\n\r\nb`, 200, 'a\r\n\r\nb', true],
    [`${OK}Transfer-Encoding: chunked\r\n\r\n2\r\n\r\n\r\nA\r\n0123456789\r\n0\r\nA: b\r\n\r\n`, 200, '\r\n0123456789', true],
    ['HTTP/1.1 204 No Content\r\n\r\n', 204, '', true],
    ['HTTP/1.1 413 Too Large\r\nconnection: close\r\ncontent-length: 2\r\n\r\nno', 413, 'no', false],
  ];
  for (const [text, ...want] of answers) {
    for (let size = 1; size <= text.length; size++) {
      const answer = new Answer();
      for (let at = 0; at < text.length; at += size) assert.equal(answer.add(Buffer.from(text.slice(at, at + size))), at + size >= text.length);
      assert.deepEqual([answer.status, `${answer.body}`, answer.reusable], want);
    }
  }
});

test('an answer that breaks off or is not HTTP leaves the outcome unknown, and is not asked for again', async (t) => {
  const chunked = `${OK}Transfer-Encoding: chunked\r\n\r\n`;
  const broken = ['', OK, `${OK}Content-Length: 3\r\n\r\n{}`, `${chunked}2\r\n{}\r\n`, `${chunked}-2\r\n`, `${OK}\r\n{}`, 'hello\r\n\r\n'];
  let requests = 0;
  const { socket } = await serve(t, (request, answer) => {
    requests++;
    if (request.headers['fairlead-id']) request.socket.end(broken[request.headers['fairlead-id']]);
    else answer.end('{}');
  });
  for (const id of broken.keys()) {
    await publish('q', '', { socket });
    await assert.rejects(publish('q', '', { socket, id }), { code: 'outcome_unknown' });
  }
  assert.equal(requests, 2 * broken.length);
});

test('many publishes share 64 connections, and each gets its own answer', async (t) => {
  const { socket, connections } = await serve(t, (request, answer) => request.pipe(answer));
  const sent = Array.from({ length: 300 }, (_, seq) => ({ seq, filler: 'x'.repeat(seq % 100 ? 0 : 300_000) }));
  assert.deepEqual(await Promise.all(sent.map((data) => publish('q', data, { socket }))), sent);
  assert.equal(connections(), 64);
});

test('a refusal can come before all is sent', async (t) => {
  const refusal = '{"error":{"code":"payload_too_large","message":"cut it"}}';
  const { socket, connections } = await serve(t, (request) => request.socket.write(`HTTP/1.1 413 No\r\nContent-Length: ${refusal.length}\r\n\r\n${refusal}`));
  for (let i = 0; i < 2; i++) await assert.rejects(publish('q', Buffer.alloc(10_000_000), { socket }), { code: 'payload_too_large', status: 413 });
  assert.equal(connections(), 2);
});

test('headers are checked', async (t) => {
  const { socket } = await serve(t, (request, answer) => answer.end(JSON.stringify(request.headers['fairlead-header-a'])));
  await assert.rejects(publish('q', '', { socket, id: 'a\r\nFairlead-Priority: 0' }), { name: 'TypeError', code: 'ERR_INVALID_CHAR' });
  await assert.rejects(publish('q', '', { socket, headers: { 'a: b': '' } }), { name: 'TypeError', code: 'ERR_INVALID_HTTP_TOKEN' });
  assert.equal(await publish('q', '', { socket, headers: { a: 'first', A: 'last' } }), 'last');
});

test('a tracer that wraps node:http still sees publishes', async (t) => {
  const { server, socket } = await serve(t, (request, answer) => answer.end(JSON.stringify(request.headers.traceparent ?? null)));
  const { request } = http;
  t.after(() => { http.request = request; });
  http.request = (options) => request({ ...options, headers: { ...options.headers, traceparent: '00-1' } });
  assert.equal(await publish('q', '', { socket }), '00-1');
  server.closeAllConnections();
  assert.equal(await publish('q', '', { socket }), '00-1');
});

test('an aborted call frees its connection, or is never sent', async (t) => {
  const paths = [];
  const { server, socket } = await serve(t, (request, answer) => {
    paths.push(request.url);
    if (request.url === '/next') answer.end('next');
  });
  const calls = new BareCalls({ timeout: 60_000, maxSockets: 1 });
  const stops = { '/sent': new AbortController(), '/waiting': new AbortController(), '/next': new AbortController() };
  const [sent, waiting, next] = Object.entries(stops).map(([path, { signal }]) => calls.send(socket, { path, signal }));
  await once(server, 'request');
  stops['/waiting'].abort();
  await assert.rejects(waiting, /aborted/);
  stops['/sent'].abort();
  await assert.rejects(sent, /aborted/);
  assert.deepEqual([`${(await next).body}`, paths], ['next', ['/sent', '/next']]);
  for (const { signal } of Object.values(stops)) assert.deepEqual(getEventListeners(signal, 'abort'), []);
});

test('after a hang-up, what the agent has written still arrives, and the connection is not used again', async (t) => {
  const { server, socket, connections } = await serve(t, (request, answer) => request.url === '/next' && answer.end('next'));
  server.httpAllowHalfOpen = true;
  const calls = new BareCalls({ timeout: 60_000, maxSockets: 1 });
  const stop = new AbortController();
  const pulled = calls.send(socket, { path: '/pull', signal: stop.signal, hangUp: true });
  const [request] = await once(server, 'request');
  request.socket.on('end', () => request.socket.write(`${OK}Fairlead-Limited:  yes\r\nContent-Length: 3\r\n\r\njob`));
  stop.abort();
  const answer = await pulled;
  assert.deepEqual([`${answer.body}`, answer.header('fairlead-limited'), answer.header('limited')], ['job', 'yes', undefined]);
  assert.deepEqual([`${(await calls.send(socket, { path: '/next' })).body}`, connections()], ['next', 2]);
});

test('a process waits for its publishes, and not for their idle connection', async (t) => {
  const { socket } = await serve(t, (request, answer) => answer.end('"stored"'));
  const script = `const send = () => require('fairlead').publish('q', '', { socket: process.argv[1] }); send().then(send).then(console.log);`;
  const { stdout } = await promisify(execFile)(process.execPath, ['-e', script, socket], { cwd: import.meta.dirname, timeout: 45_000 });
  assert.equal(stdout, 'stored\n');
});
