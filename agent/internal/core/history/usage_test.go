package history

import (
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
)

func TestATrimSavesOnlySmallTenants(t *testing.T) {
	limit := api.Amount{Count: 1000, Bytes: 1 << 20}
	for _, c := range []struct {
		sizes string
		saved int
	}{{"10000 100", 4}, {"5050 5050", 0}, {"", 0}} {
		var u Usage
		for batch := range uint64(100) {
			both := []Summary{{End: api.JobDone, Key: "busy"}, {End: api.JobDone, Key: "quiet"}}
			u.Add(batch+1, Sized{Contents: Contents{Summaries: both}, Bytes: 10_100, Sizes: c.sizes})
		}
		trim := u.NextTrim(limit)
		if trim.Below != 5 || len(trim.Save) != c.saved || c.saved > 0 && trim.Save[0] != Position(1, 1) {
			t.Errorf("sizes %q: %+v", c.sizes, trim)
		}
		u.DropBelow(101)
		if got := fmt.Sprint(u.Of("quiet")); got != "{0 0} {0 0}" || len(u.tenants) > 0 {
			t.Errorf("an empty history holds %s", got)
		}
	}
}
