// What a tenant may use: its plan, and what is left of its budgets.
/** @import { Budget, Child, Profile } from '../types.js' */
import { between, card, facts } from '../parts.js';
import { count, visible } from '../words.js';

/** @type {Record<string, string>} */
const SOURCES = {
  override: 'set by an operator', config: 'from the configuration', plan: 'from its plan', messages: 'from its publisher', default: 'because no other plan is assigned',
};

/** @type {(left: number) => string} */
export const budgetLeft = (left) => (left < 0 ? `owes ${count(-left)}` : count(left));

/** @type {(budget: Budget | undefined, now: string) => Child} */
function budgetState(budget, now) {
  if (!budget) return undefined;
  const left = budget.left < 0 ? `overdrawn by ${count(-budget.left)}` : `${count(budget.left)} of ${count(budget.most)} left`;
  return `${count(budget.limit)} per ${budget.per}: ${left}${budget.full_at ? `, full again in ${between(now, budget.full_at)}` : ''}`;
}

/** @type {(profile: Profile, now: string) => HTMLElement} */
export function planCard(profile, now) {
  const { plan, weight, weight_from: weightFrom, in_flight_limit: slots, budgets } = profile;
  return card('Plan and budgets', '', facts({
    Plan: plan ? `${visible(plan)}, ${SOURCES[profile.plan_from ?? 'default']}` : 'none',
    Weight: `${weight}, ${weightFrom === 'messages' ? 'unless its jobs set another' : SOURCES[weightFrom]}`,
    Running: slots ? `${count(profile.in_flight)} of at most ${count(slots)}` : undefined,
    Starts: budgetState(budgets.find((budget) => budget.name === 'rate'), now),
    Cost: budgetState(budgets.find((budget) => budget.name === 'cost_rate'), now),
    Stored: `${count(profile.delayed)} delayed, ${count(profile.dead)} dead`,
  }));
}
