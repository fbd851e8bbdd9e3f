'use strict';
const { clearInterval, performance, setInterval, unixNow } = require('./clock.js');
const { LIMIT_SLACK } = require('./watchdog.js');

// A Job is a delivery in this worker's hands: from its arrival until the agent has confirmed what became of it.
class Job {
  /** @type {Record<string, any> | undefined} */
  settlement = undefined; // once the handler has ended
  revoked = ''; // why
  revokedAt = Infinity;
  void = false; // an ack must not count: the handler was told to stop, and the agent may not know that
  cutOff = false; // its settlement is not sent: a later agent would count a failure, but excuses a job that a stop has cut off
  alone = false; // the agent refused a list with its settlement
  givenBack = false; // no handler has started it, and none will
  /** @type {string | undefined} the session that has delivered it, if it has been in the buffer */
  session = undefined;
  progress = undefined; // as JSON
  progressed = false; // since it was last sent

  constructor(delivery, data, extend) {
    this.delivery = delivery;
    this.data = data;
    this.token = delivery.token;
    this.lease = Date.parse(delivery.deadline) - unixNow();
    this.limit = delivery.timeout_at ? performance.now() + Date.parse(delivery.timeout_at) - unixNow() : Infinity;
    this.beat = setInterval(extend, Math.max(this.lease / 3, 100), this);
  }

  end(settlement) {
    const { token, result, cost } = settlement;
    this.settlement = this.void && result !== 'nack' ? { token, result: 'nack', reason: `revoked: ${this.revoked}`, cost } : settlement;
  }

  giveBack() {
    this.givenBack = true;
    this.settlement = { token: this.token, result: 'unstarted' };
    this.forget();
  }

  // revoke notes that the message is not this worker's any more, and reports whether its handler has to be told.
  revoke(code) {
    if (this.settlement || this.revoked) return false;
    const now = performance.now();
    // The answer to an extension says expired for a timeout too, and can overtake the session's event.
    this.revoked = code === 'expired' && now > this.limit - LIMIT_SLACK ? 'timeout' : code;
    this.revokedAt = now;
    if (this.revoked === 'timeout') {
      this.void = true;
      this.limit = now;
    }
    this.forget();
    return true;
  }

  forget() { clearInterval(this.beat); }

  toString() { return `job ${this.delivery.seq} of ${this.delivery.queue} (key ${JSON.stringify(this.delivery.key)})`; }
}

exports.Job = Job;
