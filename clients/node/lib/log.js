'use strict';
// The client's messages on stderr.

/** @type {(title: string, value: unknown) => void} */
function log(title, value) {
  try {
    console.error(title, value);
  } catch {
    console.error(title, 'something that cannot be printed');
  }
}

module.exports = { log };
