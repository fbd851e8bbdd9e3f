'use strict';

/** @type {Buffer} */
const NOTHING = Buffer.alloc(0);

/** One answer in HTTP/1.1, as much of it as the agent speaks, put together from the pieces in which it arrives. */
class Answer {
  status = 0;
  /** Whether another request can follow on the connection, once the answer is whole. */
  reusable = false;
  /** @type {'head' | 'size' | 'trailer' | 'end'} what comes after the missing bytes */
  #next = 'head';
  #missing = 0; // bytes of the body, or of its current chunk
  #unread = NOTHING;
  #head = '';
  /** @type {Buffer[]} */
  #parts = [];

  /** @returns {Buffer} */
  get body() { return this.#parts.length === 1 ? this.#parts[0] : Buffer.concat(this.#parts); }

  /**
   * Returns the value of a header, whose name is given in lower case.
   * @type {(name: string) => string | undefined}
   */
  header(name) {
    const at = this.#head.toLowerCase().indexOf(`\n${name}:`);
    return at < 0 ? undefined : this.#head.slice(at + name.length + 2).split('\r', 1)[0].trim();
  }

  /**
   * Takes the next piece, and reports whether the answer is whole. Throws if it is not HTTP.
   * @type {(piece: Buffer) => boolean}
   */
  add(piece) {
    const data = this.#unread.length ? Buffer.concat([this.#unread, piece]) : piece;
    let at = 0;
    for (;;) {
      const size = Math.min(this.#missing, data.length - at);
      if (size) this.#parts.push(data.subarray(at, at + size));
      at += size;
      this.#missing -= size;
      if (this.#missing) break;
      if (this.#next === 'end') {
        this.reusable &&= at === data.length;
        return true;
      }
      const separator = this.#next === 'head' ? '\r\n\r\n' : '\r\n';
      const end = data.indexOf(separator, at, 'latin1');
      if (end < 0) break;
      const text = data.toString('latin1', at, end);
      at = end + separator.length;
      if (this.#next === 'head') this.#readHead(text);
      else this.#readChunkLine(text);
    }
    this.#unread = data.subarray(at);
    return false;
  }

  /** @type {(head: string) => void} */
  #readHead(head) {
    this.#head = head;
    this.status = Number(/^HTTP\/1\.1 (\d{3})/.exec(head)?.[1]);
    this.reusable = !/\nconnection: *close/i.test(head);
    const chunked = /\ntransfer-encoding: *chunked/i.test(head);
    this.#missing = chunked || this.status === 204 ? 0 : Number(/\ncontent-length: *(\d+)/i.exec(head)?.[1]);
    this.#next = chunked ? 'size' : 'end';
    if (Number.isNaN(this.status + this.#missing)) throw new Error(`it is not HTTP/1.1 with a length: ${JSON.stringify(head.slice(0, 200))}`);
  }

  /** @type {(line: string) => void} */
  #readChunkLine(line) {
    if (this.#next === 'trailer') {
      if (!line) this.#next = 'end';
    } else if (line) { // an empty one ends the chunk before
      if (!/^[\da-f]+(;|$)/i.test(line)) throw new Error(`a chunk has the size ${JSON.stringify(line.slice(0, 200))}`);
      this.#missing = parseInt(line, 16);
      if (!this.#missing) this.#next = 'trailer';
    }
  }
}

exports.Answer = Answer;
