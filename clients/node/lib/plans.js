'use strict';
// Assigning plans to tenants, through the admin socket.
const { FairleadError } = require('./errors.js');
const { call } = require('./outages.js');
const { pathOf, pools, queuePath } = require('./socket.js');
const { refuseOptions, text } = require('./values.js');

/** @type {typeof import('../index.js').setPlan} */
async function setPlan(key, plan, { queue, adminSocket = process.env.FAIRLEAD_ADMIN_SOCKET, ...unknown } = {}) {
  refuseOptions('setPlan', unknown);
  if (key === undefined || key === null) throw new TypeError("setPlan needs a tenant's key");
  // A missing value must not remove a customer's plan.
  if (plan !== null && (typeof plan !== 'string' || plan === '')) throw new TypeError("setPlan needs a plan's name, or null to remove the assignment");
  const socket = pathOf(adminSocket ?? '');
  if (!socket) throw new FairleadError('no_agent', "setPlan needs the agent's admin socket: set FAIRLEAD_ADMIN_SOCKET, or pass adminSocket");
  const all = queue === undefined || queue === null;
  const path = `${all ? '/v1' : queuePath(queue)}/keys/${encodeURIComponent(text(key, 'key'))}/plan`;
  const change = plan === null ? { method: 'DELETE' } : { method: 'PUT', body: JSON.stringify({ plan }) };
  const answer = JSON.parse(await call(socket, { pool: pools.publish, path, ...change }, 'always').catch((error) => { throw explain(error, socket); }));
  return all ? answer.queues ?? [] : [answer.queue];
}

/**
 * Replaces the advice in an error that would otherwise point to the app's socket.
 * @type {(error: any, socket: string) => Error}
 */
function explain(error, socket) {
  /** @type {Record<string, string>} */
  const advice = {
    no_agent: "no agent answers here: set FAIRLEAD_ADMIN_SOCKET to a running agent's admin socket",
    forbidden: "this user may not use the admin socket: run as the agent's user",
    not_found: 'this socket cannot set plans: check that it is the admin socket',
  };
  if (!Object.hasOwn(advice, error.code) || (error.code === 'forbidden' && error.status)) return error;
  return new FairleadError(error.code, `${socket}: ${advice[error.code]}`, { status: error.status, cause: error.cause });
}

module.exports = { setPlan };
