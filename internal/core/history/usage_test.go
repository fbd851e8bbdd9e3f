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
			u.Add(batch+1, Sized{Summaries: both, Bytes: 10_100, Sizes: c.sizes})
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

func TestEntriesAboutAttemptsCountAsBytesAndTakeLittleMemory(t *testing.T) {
	var u Usage
	u.Add(1, Sized{Summaries: []Summary{{End: api.JobDone, Key: "a"}}, Bytes: 100})
	for batch := range uint64(1000) {
		u.Add(batch+2, Sized{Summaries: []Summary{{}}, Bytes: 100})
	}
	if got := fmt.Sprint(u.Of("a")); got != "{1 100} {1 100100}" || len(u.entries) != 5 {
		t.Errorf("the history holds %s in %d entries", got, len(u.entries))
	}
	u.DropBelow(1002)
	if got := fmt.Sprint(u.Of("a")); got != "{0 0} {0 0}" {
		t.Errorf("an empty history holds %s", got)
	}
}

func TestWhichTenantsAreSmall(t *testing.T) {
	for _, c := range []struct {
		percents []int64
		small    int
	}{{[]int64{10, 11, 12, 13}, 3}, {[]int64{20, 25, 50}, 2}, {[]int64{20, 35, 40}, 1}, {[]int64{20, 21, 22, 35}, 2}} {
		var u Usage
		for i, bytes := range c.percents {
			u.Add(uint64(i+1), Sized{Summaries: []Summary{{End: api.JobDone, Key: fmt.Sprint(i)}}, Bytes: bytes})
		}
		for i := range c.percents {
			if got := u.IsSmall(fmt.Sprint(i), api.Amount{Count: 1000, Bytes: 100}); got != (i < c.small) {
				t.Errorf("of %v, tenant %d is small: %t", c.percents, i, got)
			}
		}
	}
}
