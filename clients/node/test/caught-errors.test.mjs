// Handlers that catch the error of a step. An error is not stored, so its step runs again in the next run.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { afterEach, beforeEach, test } from 'node:test';
import { job, publish, Reject, Snooze } from 'fairlead';
import { FakeAgent } from 'fairlead/testing';

let agent;
let warnings;
beforeEach(async (t) => {
  agent = await new FakeAgent({ maxAttempts: 5 }).start();
  warnings = [];
  t.mock.method(console, 'error', (_, text) => /without calling/.test(text) && warnings.push(text));
});
afterEach(() => agent.stop());

class CardError extends Error {
  code = 'declined';
  response = { status: 402 };
}

const declineTests = [
  (error) => error instanceof CardError, (error) => error.constructor === CardError, ({ code }) => code === 'declined', (error) => error.response?.status === 402,
];
const isFailure = (error) => !(error instanceof Snooze);
const raise = (error) => { throw error; };

/** The steps of one job. With `inside`, `charge` catches the error inside its step. */
class Shop {
  effects = [];

  constructor(failures, inside = false) { Object.assign(this, { failures: { ...failures }, inside }); }

  async act(effect) {
    if (this.failures[effect]-- > 0) throw new CardError();
    return this.effects.push(effect) > 0;
  }

  step(name) { return this.message.step(name, () => this.act(name)); }

  sleep(name = 'nap') { return this.message.sleep(name, '1h'); }

  charge(name = 'card', caught = isFailure) {
    const unpaid = (error) => (caught(error) ? false : raise(error));
    return this.inside ? this.message.step(name, () => this.act('card').catch(unpaid)) : this.message.step(name, () => this.act('card')).catch(unpaid);
  }

  async chargeOrInvoice(caught) { return await this.charge('card', caught) || this.step('invoice'); }
}

/** Runs a job of a new kind until it is done, and resolves with its effects. Its wait for a transfer times out. */
async function effects(program, shop) {
  warnings.length = 0;
  const published = await publish('q', '', { kind: randomUUID() });
  const work = () => agent.work('q', (message) => program(Object.assign(shop, { message })));
  await work();
  if (program === waits) await work(agent.timeOut('q', 'transfer', published));
  assert.equal((await job('q', published)).state, 'done');
  return shop.effects.join(' ');
}

const sleeps = (caught) => async (shop) => {
  await shop.chargeOrInvoice(caught);
  await shop.sleep();
  await shop.step('ship');
};

async function waits(shop) {
  if (!await shop.charge()) await shop.message.waitFor('transfer', { timeout: '1h' });
  await shop.step('ship');
}

const ships = (crashes) => async (shop) => {
  await shop.chargeOrInvoice();
  if (crashes && shop.message.attempt === 1) throw new Error('the run is cut off');
  await shop.step('ship');
};

async function retries(shop) {
  for (let n = 0; !await shop.charge(`try-${n}`); n++) await shop.sleep(`backoff-${n}`);
  await shop.sleep();
}

test('an error must be caught inside its step', async () => {
  for (const [program, failures, inside, outside, skipped] of [
    [sleeps(), { card: 1 }, 'invoice ship', 'invoice card ship', 'invoice'],
    [waits, { card: 1 }, 'ship', 'card ship'],
    [ships(false), { card: 1, ship: 2 }, 'invoice ship', 'invoice card ship', 'invoice'],
    [ships(true), { card: 1 }, 'invoice ship', 'invoice card ship', 'invoice'],
    [retries, { card: 2 }, 'card', 'card card', 'backoff-0'],
    [sleeps(declineTests[0]), { card: 1 }, 'invoice ship', 'invoice card ship', 'invoice'],
  ]) {
    assert.deepEqual([await effects(program, new Shop(failures, true)), warnings], [inside, []]);
    const shop = new Shop(failures);
    assert.equal(await effects(program, shop), outside);
    assert.deepEqual(warnings.map((text) => text.includes(`job ${shop.message.seq} `) && text.includes(`"${skipped}"`)), skipped ? [true] : []);
  }
});

test('a step that has failed runs again', async () => {
  const indexes = (giveUp) => async (shop) => {
    for (const page of ['page-0', 'page-1']) await shop.step(page).catch(() => {});
    await shop.message.step('index', () => (shop.effects.includes('page-0') ? shop.act('index') : raise(new Error('a page is missing')))).catch(giveUp);
  };
  for (const [program, failures, want] of [
    [(shop) => shop.chargeOrInvoice(), { card: 2, invoice: Infinity }, 'card'],
    [(shop) => shop.step('card').catch(async (error) => await shop.step('report') && raise(error)), { card: 1 }, 'report card'],
    [indexes(raise), { 'page-0': 2 }, 'page-1 page-0 index'],
    [indexes(() => raise(new Snooze('1s'))), { 'page-0': 2 }, 'page-1 page-0 index'],
  ]) {
    assert.equal(await effects(program, new Shop(failures)), want);
  }
});

test('every run gets the error as it is', async () => {
  const programs = {
    async 'invoice mail-0 mail-1 mail-2 mail-3 mail-4 mail-5 ship'(shop, isDecline) {
      await shop.chargeOrInvoice(isDecline);
      for (let n = 0; n < 6; n++) await shop.sleep(`nap-${n}`).then(() => shop.step(`mail-${n}`));
      await shop.step('ship');
    },
    async 'invoice ship'(shop, isDecline) {
      if (!await shop.step('card').catch(isDecline)) raise(new Reject(await shop.act('mark') && await shop.step('refund')));
      await shop.step('invoice');
      await shop.sleep();
      await shop.step('ship');
    },
    async 'log invoice'(shop, isDecline) {
      const failure = await shop.step('card').catch((error) => error);
      await shop.step('log');
      await shop.sleep();
      await shop.step(isDecline(failure) ? 'invoice' : 'refund');
    },
  };
  for (const isDecline of declineTests) {
    for (const [want, program] of Object.entries(programs)) {
      assert.deepEqual([await effects((shop) => program(shop, isDecline), new Shop({ card: Infinity })), warnings], [want, []]);
    }
  }
});

test('the warnings are limited', async () => {
  for (const [keyOf, want] of [[() => 'acme', 1], [(n) => n, 10]]) {
    warnings.length = 0;
    for (let n = 0; n < 15; n++) await publish('q', '', { key: keyOf(n) });
    await agent.work('q', async (message) => {
      await message.step(message.snoozes ? 'card' : `invoice-${message.key}`, () => {});
      if (!message.snoozes) throw new Snooze(0);
    });
    assert.equal(warnings.length, want);
  }
});
