'use strict';
// Validation of a payload, whose integers are numbers or BigInts by their size. A schema usually takes only one of the two.
const { convertLeaves, fieldOf, insideRefused, validate } = require('./schemas.js');

/** @typedef {import('../index.js').StandardSchema} Schema */
/** @typedef {import('../index.js').SchemaIssue} Issue */
/** @typedef {(integer: number | bigint, field: string) => number | bigint} Conversion */

/**
 * Like `validate`, for the value that `parse` returns. If the schema refuses an integer, it gets the integer's other type.
 * Turning a BigInt into a number that prints other digits needs `onRounding`. That is called for any integer that has changed.
 * @type {(schema: Schema | undefined, parse: () => unknown, refuse: (problem: string) => Error, onRounding?: () => void) => Promise<any>}
 */
async function validatePayload(schema, parse, refuse, onRounding) {
  const value = parse();
  /** @type {Issue[]} */
  let issues = [];
  try {
    return await validate(schema, value, (problem, found) => {
      issues = found;
      return refuse(problem);
    });
  } catch (error) { // a transform can also throw for a BigInt
    for (const convert of conversions(issues, Boolean(onRounding))) {
      const accepted = await tryConverted(schema, parse(), convert).catch(() => undefined);
      if (accepted?.rounded) onRounding?.();
      if (accepted) return accepted.parsed;
    }
    throw error;
  }
}

/**
 * Returns the conversions to try, the one that loses least first. A union reports no fields, so the last one rounds all BigInts.
 * @type {(issues: Issue[], mayRound: boolean) => Conversion[]}
 */
function conversions(issues, mayRound) {
  const refused = new Set(issues.map(fieldOf));
  const wantBigInt = new Set(issues.filter(({ message }) => /bigint/i.test(message)).map(fieldOf));
  const isInside = issues.length > 0 ? insideRefused(issues) : () => true;
  /** @type {(rounds: boolean) => Conversion} */
  const byField = (rounds) => (integer, field) => {
    if (typeof integer === 'number') return wantBigInt.has(field) ? BigInt(`${integer}`) : integer; // its text has the digits that were sent
    const mayBeNumber = `${Number(integer)}` === `${integer}` && isInside(field); // JSON.stringify writes a large number like this
    return mayBeNumber || (rounds && refused.has(field)) ? Number(integer) : integer;
  };
  return mayRound ? [byField(true), (integer) => Number(integer)] : [byField(false)];
}

/**
 * Converts the integers of a value in place, and validates the result. It resolves with nothing if no integer has changed.
 * @type {(schema: Schema | undefined, value: unknown, convert: Conversion) => Promise<{ parsed: unknown, rounded: boolean } | undefined>}
 */
async function tryConverted(schema, value, convert) {
  let [changed, rounded] = [false, false];
  const converted = convertLeaves(value, (/** @type {any} */ leaf, field) => {
    if (typeof leaf !== 'bigint' && !Number.isInteger(leaf)) return leaf;
    const integer = convert(leaf, field);
    changed ||= integer !== leaf;
    rounded ||= typeof leaf === 'bigint' && (integer < leaf || integer > leaf);
    return integer;
  });
  return changed ? { parsed: await validate(schema, converted, (problem) => new Error(problem)), rounded } : undefined;
}

module.exports = { validatePayload };
