'use strict';
// The locks of a FakeAgent, which records them and does not enforce them.
const { FairleadError } = require('./errors.js');

const MAX_LOCK = 256; // bytes
const MAX_LOCK_LIMIT = 1_000_000;

/** @type {(text: string) => FairleadError} */
const refusal = (text) => new FairleadError('bad_request', text, { status: 400 });

/**
 * Returns the lock of a publish as members of a message. It throws where an agent would refuse.
 * @param {Record<string, string | undefined>} headers
 * @returns {{ lock?: string, lockLimit?: number }}
 */
function readLock({ 'fairlead-lock': encoded = '', 'fairlead-lock-limit': limit }) {
  const lock = decodeURIComponent(encoded);
  const lockLimit = Number(limit ?? 1);
  if (Buffer.byteLength(lock) > MAX_LOCK) throw refusal(`the lock's name has ${Buffer.byteLength(lock)} bytes, but the limit is ${MAX_LOCK}`);
  if (!Number.isInteger(lockLimit) || lockLimit < 1 || lockLimit > MAX_LOCK_LIMIT) {
    throw refusal(`the lock limit ${limit} is not valid: use a whole number from 1 to ${MAX_LOCK_LIMIT}`);
  }
  if (!lock && limit !== undefined) throw refusal('a lock limit needs a lock: add a lock, or remove the limit');
  return lock ? { lock, lockLimit } : {};
}

module.exports = { readLock };
