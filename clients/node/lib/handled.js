'use strict';

/**
 * The result of next() or of a step. It notes whether anybody has asked for it.
 * @extends {Promise<unknown>}
 */
class Handled extends Promise {
  observed = false;

  /** @type {Promise<unknown>['then']} */
  then(resolved, rejected) {
    this.observed = true;
    return super.then(resolved, rejected);
  }
}

exports.Handled = Handled;
