package leader

import (
	"slices"

	"github.com/fairlead/fairlead/internal/core/journal"
)

// An ability is the name of something that older agents cannot do. Members list theirs in each heartbeat, and the leader
// lists its own in the answer. To add one, name it in ownAbilities. A leader then asks fleet.countLacking, and a member
// asks [Answer.Can]. Do not add a flag to Answer.
//
// Every journal feature is an ability too. The ones here are not in the journal's records, because an older agent must
// still be able to lead after a rollback.
const (
	// negotiationAbility means that the agent negotiates journal features, and parks takes.
	negotiationAbility = "negotiation"
	// plansAbility means that the agent applies assigned plans.
	plansAbility = "plans"
	// erasuresAbility means that the agent keeps an erased tenant hidden.
	erasuresAbility = "erasures"
	// storageAbility means that the agent applies fair_share.storage.
	storageAbility = "storage"
	// signalsAbility means that the agent, as the leader, wakes a job for a signal.
	signalsAbility = "signals"
	// spareSlotsAbility means that the agent applies fair_share.spare_slots.
	spareSlotsAbility = "spare_slots"
	// slowStartAbility means that the agent applies fair_share.slow_start.
	slowStartAbility = "slow_start"
	// restoredEndsAbility means that the agent, as a new leader, adds the acks of the journal's last record to the history.
	restoredEndsAbility = "restored_ends"
	// tokensAbility means that the agent recognises a repeated publish by its token. Any agent can get the repeat, so a
	// leader lists this ability only while no agent lacks it.
	tokensAbility = "publish_tokens"
)

// ownAbilities lists the abilities of this version. It must not be modified.
var ownAbilities = append(journal.KnownFeatures(),
	negotiationAbility, plansAbility, erasuresAbility, storageAbility, signalsAbility, spareSlotsAbility, slowStartAbility, restoredEndsAbility, tokensAbility)

// abilitiesWithoutTokens is what a leader lists while an agent lacks tokensAbility. It must not be modified.
var abilitiesWithoutTokens = slices.DeleteFunc(slices.Clone(ownAbilities), func(name string) bool { return name == tokensAbility })

// announceAbilities adds the leader's abilities to its answer to a heartbeat. Members up to 0.6.0 read only the flags.
func (a *Answer) announceAbilities(f *fleet) {
	a.Abilities, a.Modern, a.Plans, a.CostBurst = ownAbilities, true, true, true
	if f.ignoresTokens {
		a.Abilities = abilitiesWithoutTokens
	}
}

// Can reports whether the leader that sent this answer to a heartbeat has the named ability. Leaders up to 0.6.0 send no
// list, but have flags for three abilities.
func (a *Answer) Can(ability string) bool {
	flagged := ability == negotiationAbility && a.Modern || ability == plansAbility && a.Plans || ability == journal.FeatureCostBurst && a.CostBurst
	return flagged || slices.Contains(a.Abilities, ability)
}
