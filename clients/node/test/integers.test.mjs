// Integers in payloads that a number cannot hold.
import assert from 'node:assert/strict';
import { afterEach, beforeEach, test } from 'node:test';
import { defineJob, job, outboxRow, publish, publishBatch } from 'fairlead';
import { FakeAgent, message } from 'fairlead/testing';

const ID = 1234567890123456789n;

let agent;
beforeEach(async () => { agent = await new FakeAgent({ maxAttempts: 1 }).start(); });
afterEach(() => agent.stop());

const sent = () => agent.waiting.map(({ data }) => `${data}`);

/** Returns a schema for an object whose members have these types. It gives `fresh` a default, and words its issues as the libraries do. */
const typed = (types) => ({
  '~standard': {
    validate(value) {
      const issues = Object.entries(types).filter(([name, type]) => typeof value[name] !== type).map(([name, type]) => ({ message: `expected ${type}`, path: [name] }));
      return issues.length > 0 ? { issues } : { value: { fresh: true, ...value } };
    },
  },
});

/** Runs the waiting jobs of a definition, and resolves with their payloads. */
async function received(definition) {
  const payloads = [];
  await agent.work('q', definition.handle((payload) => { payloads.push(payload); }), { concurrency: 1, onError() {} });
  return payloads;
}

test('an integer whose digits a number would change arrives as a BigInt', () => {
  for (const id of [ID, -ID, 2n ** 53n + 1n, 2n ** 60n, 10n ** 21n, 10n ** 400n]) {
    assert.equal(message(`${id}`).json(), id);
    for (let shift = 0; shift <= 17; shift++) { // the search takes samples
      const padding = 'x'.repeat(shift);
      assert.deepEqual(message(`{"${padding}":${id},"b":[${id}, ${id}\n],"c":{"d":\t${id}}}`).json(), { [padding]: id, b: [id, id], c: { d: id } });
    }
  }
});

test('text beside such an integer stays text', () => {
  const texts = [`${ID}`, `a, ${ID}, b`, `": ${ID}, "`, `\\", ${ID}]`, '\\', `é😀 ${ID} `];
  const value = texts.flatMap((text) => [text, ID, { [text]: ID }]);
  assert.deepEqual(message(`[${texts.map((text) => JSON.stringify(text)).map((text) => `${text},${ID},{${text}:${ID}}`)}]`).json(), value);
  assert.deepEqual(Object.entries(message(`{"__proto__":${ID}}`).json()), [['__proto__', ID]]);
});

test('other numbers stay numbers', () => {
  for (const text of [
    '1e18', '1000000000000000000', '1234567890123456800', '9007199254740991', '-9007199254740992', '1700000000000000', '0.12345678901234567890123',
    `${ID}.0`, `${ID}e0`, `${ID}E-5`, `1e-000${ID}`, `1E+000${'0'.repeat(16)}2`, `"${ID}"`, `" ${ID} "`,
  ]) {
    assert.deepEqual(message(`[${text}]`).json(), JSON.parse(`[${text}]`));
  }
  for (const text of [`[${ID}`, `{${ID}:1}`, `[0${ID}]`]) assert.throws(() => message(text).json(), SyntaxError);
});

test('a publish writes a BigInt as bare digits', async () => {
  const [data, json] = [{ id: ID, small: [-5n], text: `${ID}` }, `{"id":${ID},"small":[-5],"text":"${ID}"}`];
  await publish('q', data);
  await publishBatch('q', [{ data }]);
  await defineJob('q', 'k').publish(data);
  await publish('q', ID);
  assert.deepEqual(sent(), [json, json, json, `${ID}`]);
  assert.equal(atob(JSON.parse(outboxRow('q', data).options).data_base64), json);
  assert.equal(BigInt.prototype.toJSON, undefined);
  const cycle = { id: ID };
  cycle.self = cycle;
  await assert.rejects(publish('q', cycle), /circular/);
});

test('outputs and steps keep a BigInt as text, and a long number as a number', async () => {
  const value = { id: ID, long: 2 ** 60 };
  const stored = { id: `${ID}`, long: 2 ** 60 };
  const definition = defineJob('q', 'k');
  const published = await definition.publish({});
  await agent.work('q', definition.handle(async (_, got) => ({ ...value, step: await got.step('s', () => value) })));
  assert.deepEqual((await job('q', published)).output, { ...stored, step: stored });
});

test('a schema that takes a BigInt gets one of any size', async () => {
  const definition = defineJob('q', 'k', { input: typed({ id: 'bigint' }) });
  for (const id of [ID, 5n, 1234567890123456800n]) await definition.publish({ id, unchecked: ID });
  assert.equal(sent()[0], `{"id":${ID},"unchecked":${ID},"fresh":true}`);
  assert.deepEqual(await received(definition), [ID, 5n, 1234567890123456800n].map((id) => ({ id, unchecked: ID, fresh: true })));
});

test('a schema that takes no BigInt gets what it got before', async (t) => {
  t.mock.method(console, 'error', () => {});
  const asText = defineJob('q', 'k', { input: typed({ id: 'string' }) });
  await asText.publish({ id: ID });
  await asText.publish({ id: 5n });
  assert.deepEqual((await received(asText)).map(({ id }) => id), [`${ID}`, '5']);

  const asNumber = defineJob('q', 'k', { input: typed({ id: 'number' }) });
  await assert.rejects(asNumber.publish({ id: ID }), { code: 'invalid_payload' });
  await publish('q', `{"id":${ID}}`, { kind: 'k' });
  assert.deepEqual(await received(asNumber), [{ id: Number(ID), fresh: true }]);

  const doubling = defineJob('q', 'k', { input: { '~standard': { validate: ({ id }) => ({ value: id * 2 }) } } });
  await publish('q', `{"id":${ID}}`, { kind: 'k' });
  assert.deepEqual(await received(doubling), [Number(ID) * 2]);
});

test('only the integers that a schema refuses are rounded, with a warning', async (t) => {
  const logged = t.mock.method(console, 'error', () => {});
  const definition = defineJob('q', 'k', { input: typed({ id: 'bigint', amount: 'number' }) });
  await publish('q', `{"id":${ID},"amount":${ID}}`, { kind: 'k' });
  assert.deepEqual(await received(definition), [{ id: ID, amount: Number(ID), fresh: true }]);
  assert.match(logged.mock.calls.map((call) => call.arguments.join(' ')).join(), /rounded/);
  await publish('q', `{"id":${ID},"amount":"many"}`, { kind: 'k' });
  assert.deepEqual(await received(definition), []);
  assert.match(agent.settled.at(-1).reason, /amount: expected number/);
});
