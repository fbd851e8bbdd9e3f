'use strict';
// The signal that a job must pause. It never counts as an unhandled rejection.
const { Snooze } = require('./errors.js');

const MAX_WRAPPERS = 16; // causes can form a ring

/** The signal that a job must pause. It is a Snooze, so that middleware can tell it from a failure. */
class Pause extends Snooze {
  #brand = true;

  /**
   * Unlike instanceof, this runs none of the code of whatever a handler has thrown.
   * @type {(thrown: unknown) => boolean}
   */
  static is(thrown) { return typeof thrown === 'object' && thrown !== null && #brand in thrown; }
}

/**
 * Reports whether an error is a pause, or was caused by one. It never throws, although an error's getters are the handler's code.
 * @type {(error: any, depth?: number) => boolean}
 */
function comesFromPause(error, depth = 0) {
  try {
    return Pause.is(error) || (Boolean(error) && depth < MAX_WRAPPERS && comesFromPause(error.cause ?? error.errors?.[0], depth + 1));
  } catch {
    return false;
  }
}

let guarded = false;

/**
 * Keeps a pause from ending the process. A pause rejects the promises of the handler's own async functions, and the handler may await
 * those late or never. The client cannot reach them to mark them as handled.
 *
 * This filters the event instead of listening to it. A listener would turn off Node's default for all other rejections, and the app's
 * own listener, which often exits, would still see the pause.
 * @returns {void}
 */
function ignoreUnhandledPauses() {
  if (guarded) return;
  guarded = true;
  const ignored = new WeakSet();
  const emitter = /** @type {NodeJS.EventEmitter} */ (process);
  const { emit } = emitter;
  emitter.emit = function emitUnlessPause(event, ...args) {
    if (event === 'unhandledRejection' && comesFromPause(args[0])) {
      ignored.add(args[1]);
      return true;
    }
    return (event === 'rejectionHandled' && ignored.has(args[0])) || emit.call(this, event, ...args);
  };
}

exports.Pause = Pause;
exports.ignoreUnhandledPauses = ignoreUnhandledPauses;
