'use strict';
// The client's messages on stderr.

/** @type {(title: string, value: unknown) => void} */
function log(title, value) {
  const format = title.replaceAll('%', '%%'); // a key or an id such as "caf%c3%a9" would consume the value
  try {
    console.error(format, value);
  } catch {
    console.error(format, 'something that cannot be printed');
  }
}

module.exports = { log };
