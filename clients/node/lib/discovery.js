'use strict';
const { builtin } = require('./builtin.js');
const { existsSync, lstatSync, readlinkSync, statSync } = builtin('node:fs');
const { isAbsolute, join } = builtin('node:path');

const DEFAULT_SOCKET = '/run/fairlead/agent.sock';
let seenDefault = false;

/**
 * Returns the default socket, or else that of this user's `fairlead run --dev`. A process that has seen the default socket stays with
 * it, so that it does not drift to a dev agent while the real one restarts.
 * @returns {string}
 */
function discover() {
  seenDefault ||= existsSync(DEFAULT_SOCKET);
  return (!seenDefault && devSocket()) || DEFAULT_SOCKET;
}

/** @returns {string | undefined} the socket that a dev agent has announced, unless another user could have planted it */
function devSocket() {
  const user = process.geteuid?.();
  const folder = join(process.env.TMPDIR || '/tmp', `fairlead-dev-${user}`);
  try {
    const info = lstatSync(folder);
    if (!info.isDirectory() || info.uid !== user || (info.mode & 0o077) !== 0) return undefined;
    const target = readlinkSync(join(folder, 'agent.sock'));
    return isAbsolute(target) && statSync(target).uid === user ? target : undefined;
  } catch {
    return undefined;
  }
}

module.exports = { devSocket, discover };
