package holds

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestTheReferenceHasTheSameTable(t *testing.T) {
	page, err := os.ReadFile("../../../docs/scheduling-reference.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "## Why a job waits\n")
	_, section, _ = strings.Cut(section, "--- |\n")
	section, _, _ = strings.Cut(section, "\n\n")
	lines := strings.Split(section, "\n")
	if len(lines) != len(table) {
		t.Fatalf("the page has %d rows, and the code %d", len(lines), len(table))
	}
	yes, exempt := map[bool]string{true: "yes"}, map[Exemption]string{FromStorage: "started", FromBudgets: "paid", FromRates: "interrupted"}
	for reason := range Every.All() {
		row, cells := reason.Row(), strings.Split(lines[reason], "|")[2:7]
		for i := range cells {
			cells[i] = strings.Trim(cells[i], " `")
		}
		if want := []string{row.Name, string(row.Scope), exempt[row.Exempt], yes[row.Protects], yes[row.Wakes]}; !slices.Equal(cells, want) || row.Exempt == NotExempt {
			t.Errorf("the page has %s, and the code %q", lines[reason], want)
		}
	}
}

func TestAJobPassesExactlyWithTheRequiredExemption(t *testing.T) {
	for a := range Every.All() {
		for b := range Every.All() {
			set := a.If(true) | b.If(true)
			for e := range FromAll {
				if passes := set.Blocking(e) == 0; passes != (e >= set.Required()) || set.First() != min(a, b) {
					t.Errorf("the reasons %d and %d require %d, and a job with %d passes: %t", a, b, set.Required(), e, passes)
				}
			}
		}
	}
}

func TestASetHasExactlyItsReasons(t *testing.T) {
	set := QueuePaused.If(true) | TenantRate.If(false) | Lock.If(true)
	expect.Equal(t, "the reasons", slices.Collect(set.All()), []Reason{QueuePaused, Lock})
	expect.Equal(t, "it has the lock and the rate", []bool{set.Has(Lock), set.Has(TenantRate)}, []bool{true, false})
	expect.Equal(t, "the number of all reasons", len(slices.Collect(Every.All())), len(table))
}

func TestOnlyAWaitWithoutAKnownEndIsOpenEnded(t *testing.T) {
	expect.Equal(t, "a lock", IsOpenEnded(Lock.Row().Name), true)
	expect.Equal(t, "a rate", IsOpenEnded(TenantRate.Row().Name), false)
}
