'use strict';

/**
 * Loads a module of Node. In a bundle that is an ES module, require only throws.
 * @type {typeof process.getBuiltinModule}
 */
const builtin = process.getBuiltinModule;

module.exports = { builtin };
