package history

import (
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

func TestARestoredEndOverridesNoDoneJob(t *testing.T) {
	end := func(term int64, state api.JobState) Contents {
		return Contents{Term: term, Summaries: []Summary{{Seq: 7, End: state, Key: "acme"}}}
	}
	restored, successor := end(RestoredTerm, api.JobDone), Contents{Term: 2}
	for name, c := range map[string]struct {
		batches []Contents
		newest  uint64 // the batch whose end counts
		hasDone bool
		counted int64 // towards the tenant's share
	}{
		"the entry was lost":        {[]Contents{restored}, 1, false, 1},
		"the entry was stored":      {[]Contents{end(1, api.JobDone), restored}, 1, true, 1},
		"two leaders restore it":    {[]Contents{restored, restored}, 1, false, 1},
		"the entry arrives late":    {[]Contents{restored, successor, end(1, api.JobDone)}, 3, true, 2},
		"an unconfirmed end before": {[]Contents{end(1, api.JobCancelled), restored}, 2, false, 2},
		"an unconfirmed end after":  {[]Contents{restored, successor, end(1, api.JobCancelled)}, 1, false, 2},
	} {
		var catalog Catalog
		var usage Usage
		for i, batch := range c.batches {
			stored, err := ParseContents(batch.String())
			expect.Equal(t, name+": the error", err, nil)
			stored = catalog.WithoutKnown(stored)
			catalog.Add(uint64(i+1), stored)
			usage.Add(uint64(i+1), Sized{Contents: stored})
		}
		held, _ := usage.Of("acme")
		expect.Equal(t, name+": the batch", BatchOf(catalog.Ends(7)[0]), c.newest)
		expect.Equal(t, name+": a repeated ack needs no entry", catalog.HasDone(7), c.hasDone)
		expect.Equal(t, name+": entries of the tenant", held.Count, c.counted)
	}
}
