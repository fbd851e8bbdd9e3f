package finder

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/history"
	"github.com/fairlead/fairlead/internal/core/jobindex"
	"github.com/fairlead/fairlead/internal/records/tracker"
)

// A leader up to 0.8.0 announces the end of every job whose id has the awaited hash.
func TestAWaitKeepsOnlyTheNoticesForItsID(t *testing.T) {
	for _, id := range []string{"wanted", strings.Repeat("x", 2*jobindex.IDBytes)} {
		w := &waiter{ended: []api.Job{{Seq: 2, ID: "other"}, history.Shortened(api.Job{Seq: 1, ID: id})}}
		var r tracker.Result
		new(waiters).addEnded(w, &r, nil, &tracker.Query{ID: id, Max: defaultPage})
		if len(r.Found) != 1 || r.Found[0].Job.Seq != 1 {
			t.Errorf("the wait for %.10s found %+v", id, r.Found)
		}
	}
}
