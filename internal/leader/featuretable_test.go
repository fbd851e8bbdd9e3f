package leader

import (
	"slices"
	"testing"

	"github.com/fairlead/fairlead/internal/core/journal"
)

func TestEveryJournalFeatureHasACompleteRow(t *testing.T) {
	var names []string
	for _, f := range features {
		names = append(names, f.name)
		if f.inUse == nil || f.enable != nil && !f.isNegotiated() || f.isNegotiated() == (f.inherit != nil) {
			t.Errorf("feature %q needs inUse, and either without, which enable also needs, or inherit", f.name)
		}
	}
	if !slices.Equal(names, journal.KnownFeatures()) {
		t.Errorf("the table has %q, and the journal knows %q", names, journal.KnownFeatures())
	}
}

func TestAbilitiesComeFromTheListOrFromAnOlderLeadersFlags(t *testing.T) {
	older, listed := Answer{Modern: true, Plans: true}, Answer{Abilities: ownAbilities}
	for _, ability := range ownAbilities {
		if !listed.Can(ability) || older.Can(ability) != (ability == negotiationAbility || ability == plansAbility) {
			t.Errorf("%s: this version %v, 0.5.0 %v", ability, listed.Can(ability), older.Can(ability))
		}
	}
}
