'use strict';
// Validation with a Standard Schema, the interface that zod, Valibot and ArkType share.

/** @typedef {import('../index.js').StandardSchema} Schema */
/** @typedef {import('../index.js').SchemaIssue} Issue */

const MAX_ISSUES = 10; // in one error

/**
 * Returns what a schema makes of decoded JSON. Otherwise it throws the result of `refuse`, which gets a text that names the fields.
 * @type {(schema: Schema | undefined, value: unknown, refuse: (problem: string, issues: Issue[]) => Error) => Promise<any>}
 */
async function validate(schema, value, refuse) {
  if (!schema) return value;
  const result = await schema['~standard'].validate(value);
  if (!result.issues) return result.value;
  if (value === null) { // which also stands for undefined in JSON
    const absent = await schema['~standard'].validate(undefined);
    if (!absent.issues) return absent.value;
  }
  const issues = [...result.issues];
  throw refuse(issues.slice(0, MAX_ISSUES).map(describe).join('; '), issues);
}

/** @type {(issue: Issue) => string} */
const fieldOf = ({ path = [] }) => Array.from(path, (part) => String(typeof part === 'object' ? part.key : part)).join('.');

/** @type {(issue: Issue) => string} */
function describe(issue) {
  const field = fieldOf(issue);
  return field ? `${field}: ${issue.message}` : issue.message;
}

/** @type {(option: string, schema: Schema | undefined) => void} */
function checkSchema(option, schema) {
  if (schema !== undefined && typeof schema?.['~standard']?.validate !== 'function') {
    throw new TypeError(`${option} is not a Standard Schema: use a library such as zod 3.24 or later, or give type parameters instead`);
  }
}

/**
 * Returns a test whether a field is at fault, or lies inside one that is. A union reports only its own field, not those of its members.
 * @type {(issues: Issue[]) => (field: string) => boolean}
 */
function insideRefused(issues) {
  const refused = new Set(issues.map(fieldOf));
  return (field) => refused.has('') || field.split('.').some((_, index, path) => refused.has(path.slice(0, index + 1).join('.')));
}

/**
 * Replaces the numbers, BigInts, strings and booleans of decoded JSON in place, and returns the result.
 * @type {(part: any, convert: (leaf: unknown, field: string) => unknown, field?: string) => unknown}
 */
function convertLeaves(part, convert, field = '') {
  if (typeof part !== 'object') return convert(part, field);
  for (const name of Object.keys(part ?? {})) part[name] = convertLeaves(part[name], convert, field ? `${field}.${name}` : name);
  return part;
}

module.exports = { checkSchema, convertLeaves, fieldOf, insideRefused, validate };
