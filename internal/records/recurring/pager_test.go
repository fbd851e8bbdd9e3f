package recurring

import (
	"slices"
	"testing"

	"github.com/fairlead/fairlead/internal/core/timetable"
)

func TestACachedListServesOnlyItsOwnTenant(t *testing.T) {
	refs := []timetable.Ref{{Key: "acme", Name: "a"}, {Key: "acme", Name: "b"}, {Key: "acme", Name: "c"}, {Key: "acme", Name: "d"}}
	for _, c := range []struct {
		name          string
		cached, asked *string
		served        bool
	}{
		{"the same tenant", new("acme"), new("acme"), true},
		{"all tenants both times", nil, nil, true},
		{"another tenant", new("acme"), new("zenith"), false},
		{"all tenants after one", new("acme"), nil, false},
		{"one tenant after all", nil, new("zenith"), false},
		{"the empty key after all tenants", nil, new(""), false},
	} {
		cached := &listing{key: c.cached, after: refs[0], refs: refs[1:]}
		page, served := cached.page(c.asked, refs[1], 1)
		if served != c.served || served && !slices.Equal(page, refs[2:3]) {
			t.Errorf("%s: the cache returned %v and %t, want %t", c.name, page, served, c.served)
		}
	}
}
