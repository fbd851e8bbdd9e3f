'use strict';
// Validation of an output or a signal, in which a BigInt is stored as text.
const { convertLeaves, fieldOf, insideRefused, validate } = require('./schemas.js');

/** @typedef {import('../index.js').SchemaIssue} Issue */

/** Another language writes a number. An unsafe one may have been rounded already. @type {(leaf: unknown) => boolean} */
const isExactInteger = (leaf) => (typeof leaf === 'string' ? /^(0|-?[1-9]\d*)$/.test(leaf) : Number.isSafeInteger(leaf));

/**
 * Like `validate`. If the schema refuses an integer or its text, it gets a BigInt.
 * @type {typeof validate}
 */
async function validateStored(schema, value, refuse) {
  /** @type {Issue[]} */
  let issues = [];
  try {
    return await validate(schema, value, (problem, found) => {
      issues = found;
      return refuse(problem, found);
    });
  } catch (error) {
    const [refused, isInside] = [new Set(issues.map(fieldOf)), insideRefused(issues)];
    /** @type {((leaf: unknown, field: string) => boolean)[]} the fields that the schema names, and then the texts inside a union */
    const choices = [(_, field) => refused.has(field), (leaf, field) => refused.has(field) || (typeof leaf === 'string' && isInside(field))];
    for (const isChosen of choices) {
      let changed = false;
      const converted = convertLeaves(structuredClone(value), (leaf, field) => {
        if (!isExactInteger(leaf) || !isChosen(leaf, field)) return leaf;
        changed = true;
        return BigInt(`${leaf}`);
      });
      if (!changed) continue;
      const accepted = await validate(schema, converted, refuse).then((parsed) => ({ parsed }), () => undefined);
      if (accepted) return accepted.parsed;
    }
    throw error;
  }
}

module.exports = { validateStored };
