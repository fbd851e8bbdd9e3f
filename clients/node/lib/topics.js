'use strict';
// Broadcasts, which nothing stores.
const { sleep } = require('./clock.js');
const { payload } = require('./publish.js');
const { call, outage, repeat } = require('./outages.js');
const { lines, open, pathOf, pools } = require('./socket.js');
const { bytesOf, refuseOptions, text } = require('./values.js');

const RECONNECT_PAUSE = 250; // ms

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
  const [address, path] = [pathOf(socket), topicPath(topic)];
  const closing = new AbortController();
  const { signal } = closing;
  const connect = () => open(address, { path, signal, body: undefined, sent: undefined }); // its head comes with the confirmation
  let answer = await repeat(connect, outage(address, 'always'));
  /** @returns {AsyncGenerator<import('../index.js').Broadcast>} */
  async function* broadcasts() {
    let dropped = 0;
    while (!signal.aborted) {
      let problem = 'the agent has ended the subscription';
      try {
        answer ??= await connect();
        for await (const line of lines(answer)) {
          if (signal.aborted) return;
          if (line.event === 'dropped') dropped += line.count;
          const data = bytesOf(line);
          if (!data) continue;
          yield { data, contentType: line.content_type ?? '', dropped };
          dropped = 0;
        }
      } catch (/** @type {any} */ error) {
        if (error.code === 'forbidden' || error.status < 500) throw error;
        problem = error.message;
      }
      if (answer && !signal.aborted) console.error(`fairlead: topic ${topic}: ${problem}; trying again`);
      answer = undefined;
      await sleep(RECONNECT_PAUSE, undefined, { signal }).catch(() => {}); // close ends the pause
    }
  }
  const iterator = broadcasts();
  return {
    [Symbol.asyncIterator]: () => iterator,
    close() {
      answer?.destroy();
      closing.abort();
    },
  };
}

module.exports = { broadcast, subscribe };
