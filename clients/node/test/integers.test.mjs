// Integers in payloads that a number cannot hold.
import assert from 'node:assert/strict';
import { afterEach, beforeEach, test } from 'node:test';
import { defineJob, job, outboxRow, publish, publishBatch } from 'fairlead';
import { FakeAgent, message } from 'fairlead/testing';

const ID = 1234567890123456789n;
const ROUND_ID = 1298765433313643800n; // the nearest number prints these digits, but is another integer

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

test('every unsafe integer arrives as a BigInt', () => {
  for (const id of [ID, -ID, ROUND_ID, 10n ** 18n, -(2n ** 53n), 2n ** 53n + 1n, 2n ** 60n, 10n ** 21n, 10n ** 400n]) {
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
    '1e18', '9007199254740991', '-9007199254740991', '1700000000000000', '0.12345678901234567890123',
    `${ID}.0`, `${ID}e0`, `${ID}E-5`, `1e-000${ID}`, `1E+000${'0'.repeat(16)}2`, `"${ID}"`, `" ${ID} "`,
  ]) {
    assert.deepEqual(message(`[${text}]`).json(), JSON.parse(`[${text}]`));
    assert.deepEqual(message(`[${text},${ID}]`).json(), [JSON.parse(text), ID]);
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

/** Like `typed`, but its one issue names no field, as that of a union. */
const union = (types) => ({
  '~standard': { validate: (value) => (typed(types)['~standard'].validate(value).issues ? { issues: [{ message: 'Invalid input' }] } : { value }) },
});

test('a schema that takes a number still takes a large one', async (t) => {
  const logged = t.mock.method(console, 'error', () => {});
  for (const schema of [typed, union]) {
    const definition = defineJob('q', 'k', { input: schema({ id: 'bigint', amount: 'number' }) });
    for (const amount of [1e18, -(2 ** 53), 1e20]) {
      await definition.publish({ id: ID, amount });
      assert.ok(sent()[0].startsWith(`{"id":${ID},"amount":${amount}`));
      assert.deepEqual((await received(definition)).map((got) => [got.id, got.amount]), [[ID, amount]]);
    }
  }
  assert.equal(logged.mock.callCount(), 0);
  const definition = defineJob('q', 'k', { input: typed({ id: 'number' }) });
  for (const id of [ROUND_ID, 2 ** 60]) await definition.publish({ id });
  assert.deepEqual((await received(definition)).map(({ id }) => id), [Number(ROUND_ID), 2 ** 60]);
});

test('an id that a number only prints alike is exact beside a number', async (t) => {
  const logged = t.mock.method(console, 'error', () => {});
  const definition = defineJob('q', 'k', { input: typed({ amount: 'number' }) });
  await definition.publish({ id: ROUND_ID, amount: ROUND_ID });
  assert.deepEqual(await received(definition), [{ id: ROUND_ID, amount: Number(ROUND_ID), fresh: true }]);
  assert.match(logged.mock.calls[0].arguments.join(' '), /rounded/);
});

test("an output's schema can take a BigInt, which is stored as text", async () => {
  for (const [schema, zip] of [[typed, '01234'], [typed, '12345'], [union, 'N1']]) {
    const definition = defineJob('q', 'k', { output: schema({ id: 'bigint', zip: 'string' }) });
    for (const id of [12939n, -ID]) {
      const published = await definition.publish({});
      await agent.work('q', definition.handle(() => ({ id, zip, fresh: true })));
      assert.deepEqual(await definition.result(published), { id, zip, fresh: true });
      assert.deepEqual((await job('q', published)).output, { id: `${id}`, zip, fresh: true });
    }
  }
});

test('an output that is no exact integer is no BigInt', async () => {
  const definition = defineJob('q', 'k', { output: typed({ id: 'bigint' }) });
  const resultOf = async (id) => {
    const published = await definition.publish({});
    await agent.work('q', (got) => { got.output = { id }; });
    return (await definition.result(published)).id;
  };
  assert.equal(await resultOf(17), 17n); // as from another language
  for (const id of [2 ** 60, 1.5, '', '0x10', '1.0']) await assert.rejects(resultOf(id), { code: 'invalid_output' });
});

test("a signal's schema can take a BigInt", async () => {
  const definition = defineJob('q', 'k');
  const published = await definition.publish({});
  await definition.signal('paid', { id: ID }, published);
  let got;
  await agent.work('q', async (waiting) => { got = await waiting.waitFor('paid', { timeout: '1h', schema: typed({ id: 'bigint' }) }); });
  assert.equal(got?.id, ID);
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
