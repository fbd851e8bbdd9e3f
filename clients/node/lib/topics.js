'use strict';
// Broadcasts, which nothing stores.
const { FairleadError } = require('./errors.js');
const { payload } = require('./publish.js');
const { call, lines, open, pathOf, pools } = require('./socket.js');
const { bytesOf, refuseOptions, text } = require('./values.js');

/** @type {(topic: string) => string} */
function topicPath(topic) {
  if (typeof topic !== 'string' || !topic) throw new TypeError('the topic has to be a string that is not empty');
  return `/v1/topics/${encodeURIComponent(topic)}`;
}

/** @type {typeof import('../index.js').broadcast} */
async function broadcast(topic, data, { contentType, socket, ...unknown } = {}) {
  refuseOptions('broadcast', unknown);
  const [body, impliedType] = payload(data);
  const type = contentType ?? impliedType;
  const headers = type ? { 'Content-Type': text(type, 'contentType') } : {};
  await call(pathOf(socket), { pool: pools.publish, method: 'POST', path: topicPath(topic), headers, body });
}

/** @type {typeof import('../index.js').subscribe} */
async function subscribe(topic, { socket, ...unknown } = {}) {
  refuseOptions('subscribe', unknown);
  const answer = await open(pathOf(socket), { path: topicPath(topic), body: undefined, sent: undefined }); // its head comes with the confirmation
  let closed = false;
  /** @returns {AsyncGenerator<import('../index.js').Broadcast>} */
  async function* broadcasts() {
    let dropped = 0;
    let cause;
    try {
      for await (const line of lines(answer)) {
        if (closed) return;
        if (line.event === 'dropped') dropped += line.count;
        const data = bytesOf(line);
        if (!data) continue;
        yield { data, contentType: line.content_type ?? '', dropped };
        dropped = 0;
      }
    } catch (problem) {
      cause = problem;
    }
    if (!closed) throw new FairleadError('no_agent', `the agent has gone, and the subscription to ${topic} with it: subscribe again`, { cause });
  }
  const iterator = broadcasts();
  return {
    [Symbol.asyncIterator]: () => iterator,
    close() {
      closed = true;
      answer.destroy();
    },
  };
}

module.exports = { broadcast, subscribe };
