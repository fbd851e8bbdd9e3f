'use strict';
// The events of a FakeAgent, which records them and makes no jobs of them.
const { FairleadError } = require('./errors.js');

const TOPIC = /^(?=.{1,128}$)[\w-]+(\.[\w-]+){0,7}$/;
const ALLOWED = /^(content-type|fairlead-(key|id|weight|cost|lock|lock-limit|header-.*))$/;

/**
 * Builds an event from a call. It refuses the topics and options that an agent refuses.
 * @type {(topic: string, data: Buffer, headers: Record<string, string>) => import('../testing.js').RecordedEvent}
 */
function readEvent(topic, data, headers) {
  if (!TOPIC.test(topic)) throw new FairleadError('bad_request', `${topic} is not a topic: use up to 8 parts of A-Z a-z 0-9 _ - with dots between them`, { status: 400 });
  const options = Object.fromEntries(Object.entries(headers).filter(([name]) => name.startsWith('fairlead-') || name === 'content-type'));
  delete options['fairlead-delivery'];
  const refused = Object.keys(options).find((name) => !ALLOWED.test(name));
  if (refused) throw new FairleadError('invalid_header', `an event cannot have the header ${refused}`, { status: 400 });
  return { topic, data, key: decodeURIComponent(options['fairlead-key'] ?? ''), id: options['fairlead-id'] ?? '', options };
}

module.exports = { readEvent };
