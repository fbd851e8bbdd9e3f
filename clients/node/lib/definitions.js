'use strict';
// Typed jobs. The sender of a value validates its JSON, and adds the schema's defaults. The receiver sees its transforms applied once.
const { builtin } = require('./builtin.js');
const { inspect, types } = builtin('node:util');
const { publishBatch } = require('./batch.js');
const { FairleadError, Reject } = require('./errors.js');
const { byKind } = require('./kinds.js');
const { wait } = require('./lookup.js');
const { log } = require('./log.js');
const { validatePayload } = require('./payload-schemas.js');
const { publish } = require('./publish.js');
const { readRetry, setRetry } = require('./retries.js');
const { OUTPUT, PAYLOAD, TEXT_PAYLOAD, describeLoss, encodeTyped, withDefaults } = require('./round-trip.js');
const { outboxRow } = require('./rows.js');
const { schedule } = require('./schedules.js');
const { checkSchema, validate } = require('./schemas.js');
const { signal } = require('./signalling.js');
const { validateStored } = require('./stored-schemas.js');
const { refuseOptions } = require('./values.js');
const { withCause } = require('./verdict.js');

/** @typedef {import('../index.js').StandardSchema} Schema */
/** @typedef {import('../index.js').JobHandler} JobHandler */

/** @type {(problem: string, name?: string) => Error} */
const invalidPayload = (problem, name = 'the payload') => new FairleadError('invalid_payload', `${name} is not valid: ${problem}`, { status: 400 });

/** @type {(problem: string) => Error} */
const invalidOutput = (problem) => new FairleadError('invalid_output', `the output is not valid: ${problem}`);

/** @type {(reason: string) => Error} */
const rejectPayload = (reason) => withCause(new Reject(reason), 'invalid_payload');

/** @type {typeof import('../index.js').defineJob} */
function defineJob(queue, kind, { input, output, retry, ...unknown } = {}) {
  for (const [name, value] of Object.entries({ queue, kind })) {
    // The agent trims a kind, which then would not match its handler.
    if (typeof value !== 'string' || !value || value !== value.trim()) throw new TypeError(`${name} is ${inspect(value)}: write a name without spaces around it`);
  }
  refuseOptions('defineJob', unknown);
  checkSchema('input', input);
  checkSchema('output', output);
  const policy = retry === undefined ? undefined : readRetry(retry);
  /**
   * Returns the data and the options for an untyped publish of a payload.
   * @type {<Options extends object>(payload: unknown, options: Options, name?: string) => Promise<[string, Options]>}
   */
  const draft = async (payload, options, name) => {
    const fixed = { kind, contentType: 'application/json' };
    for (const option of Object.keys(fixed)) if (option in Object(options)) throw new TypeError(`a job definition sets ${option} itself: leave it out`);
    const data = await write(input, PAYLOAD, payload, (problem) => invalidPayload(problem, name), `the payload of a job of the kind "${kind}"`);
    return [data, { ...options, ...fixed }];
  };
  return {
    queue,
    kind,
    publish: async (payload, options = {}) => publish(queue, ...await draft(payload, options)),
    async publishBatch(messages, options) {
      /** @type {import('../index.js').BatchMessage[]} */
      const drafts = [];
      for (const message of messages) {
        const name = `messages[${drafts.length}]`;
        if (!('data' in Object(message))) throw new TypeError(`${name} has no data: write each job as { data, key, … }`);
        const { data: payload, ...own } = message;
        const [data, all] = await draft(payload, own, `the payload of ${name}`);
        drafts.push({ ...all, data });
      }
      return publishBatch(queue, drafts, options);
    },
    outboxRow: async (payload, options = {}) => outboxRow(queue, ...await draft(payload, options)),
    schedule: async (name, payload, options) => schedule(queue, name, ...await draft(payload, options)),
    handle(handler) {
      if (typeof handler !== 'function' || types.isGeneratorFunction(/** @type {unknown} */ (handler))) {
        throw new TypeError(`the handler for the kind "${kind}" has to be a function, and not a generator`);
      }
      /** @type {(...args: Parameters<import('../index.js').Handler>) => Promise<void>} */
      const run = async (message, context) => {
        if (policy) setRetry(message, policy);
        const value = await handler(await readPayload(input, message), /** @type {import('../index.js').StepMessage} */ (message), context);
        const json = await write(output, OUTPUT, value, invalidOutput, `the output of job ${message.seq} of ${message.queue}`);
        if (value !== undefined || json !== 'null') message.output = JSON.parse(json);
      };
      return Object.assign(byKind({ [kind]: run }), { kind });
    },
    signal: (name, value, to) => signal(queue, name, value, to),
    result: async (ref, options) => readOutput(output, kind, await wait(queue, ref, options)),
  };
}

/**
 * Returns a value as JSON that the schema accepts. If a number such as NaN becomes null, it logs that under the value's name.
 * @type {(schema: Schema | undefined, format: import('./round-trip.js').Format, value: unknown, refuse: (problem: string) => Error, name: string) => Promise<string>}
 */
async function write(schema, format, value, refuse, name) {
  let encoded;
  try {
    encoded = encodeTyped(value, format);
  } catch (error) {
    throw refuse(/** @type {Error} */ (error).message);
  }
  const { json, losses, hasBareIntegers } = encoded;
  let parsed;
  try {
    parsed = schema && await format.read(schema, json, refuse);
  } catch (error) {
    if (!hasBareIntegers) throw error;
    return write(schema, TEXT_PAYLOAD, value, refuse, name).catch(() => { throw error; });
  }
  const loss = describeLoss(losses, parsed);
  if (loss) log('fairlead:', `${name} does not read back as it was: ${loss}`);
  return schema ? withDefaults(schema, format, json, parsed) : json;
}

/** @type {(schema: Schema | undefined, message: import('../index.js').Message) => Promise<any>} */
function readPayload(schema, message) {
  if (message.data.length === 0) return readEmpty(schema);
  const parse = () => {
    try {
      return message.json();
    } catch (error) {
      throw rejectPayload(`the payload is not JSON: ${/** @type {Error} */ (error).message}`);
    }
  };
  const warn = () => log('fairlead:', `an integer in the payload of job ${message.seq} of ${message.queue} is rounded, because its schema takes no BigInt`);
  return validatePayload(schema, parse, (problem) => rejectPayload(invalidPayload(problem).message), warn);
}

/**
 * Returns the payload of a job that has none, such as a schedule's tick: null, or else an object with its defaults.
 * @type {(schema: Schema | undefined) => Promise<any>}
 */
function readEmpty(schema) {
  /** @type {(value: unknown) => Promise<any>} */
  const read = (value) => validate(schema, value, (problem) => rejectPayload(invalidPayload(`it is empty, which reads as {}: ${problem}`).message));
  return read(null).catch(() => read({}));
}

/** @type {(schema: Schema | undefined, kind: string, job: import('../index.js').Job) => Promise<any>} */
function readOutput(schema, kind, job) {
  if (!job.ended) throw new FairleadError('wait_timeout', `the job is still ${job.state}`);
  if (job.state !== 'done') {
    const error = job.attempts.at(-1)?.error;
    throw new FairleadError('job_failed', `the job is ${job.state}${error ? `: ${error}` : ''}`, { reason: job.state });
  }
  if (job.kind && job.kind !== kind) throw invalidOutput(`the job has the kind "${job.kind}", not "${kind}"`);
  if (job.outputDropped) throw invalidOutput('it was dropped, because it was too large or could not be sent');
  if (job.output === undefined) return validate(schema, null, () => invalidOutput('the job has none: check that its queue has a history'));
  return validateStored(schema, job.output, invalidOutput);
}

/**
 * Returns the handlers of several definitions by their kinds.
 * @type {(handlers: readonly JobHandler[]) => Map<string, JobHandler>}
 */
function indexByKind(handlers) {
  const table = new Map();
  for (const handler of handlers) {
    if (typeof handler !== 'function' || typeof handler.kind !== 'string') {
      throw new TypeError('an array takes only results of definition.handle(…): for other handlers, pass an object with a function for each kind');
    }
    if (table.has(handler.kind)) throw new TypeError(`two handlers have the kind "${handler.kind}": rename one kind, or give each its own worker`);
    table.set(handler.kind, handler);
  }
  return table;
}

module.exports = { defineJob, indexByKind };
