//go:build long

package behaviour

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

func TestALeaderDoesNotReadBackWhatItsAgentHasPublished(t *testing.T) {
	harness.Virtually(t, func(t *testing.T) {
		q := harness.StartTracked(t, "compress: {min_bytes: 1000}")
		q.Leader.Publish("q", "first")
		q.Leader.RunNext(api.Settlement{Result: api.Ack})
		nc := q.Server.Connect()
		reads, err := nc.SubscribeSync("$JS.API.DIRECT.GET.FL_Q_q")
		if err != nil {
			t.Fatal(err)
		}
		const jobs = 30
		readsFor := func(a *harness.Agent, headers func(i int) []string) int {
			t.Helper()
			_ = nc.Flush()
			before, _, _ := reads.Pending()
			for i := range jobs {
				payload := strings.Repeat(fmt.Sprint(i, " "), 30*i) // from none to one that is compressed
				a.Publish("q", payload, append(headers(i), api.HeaderKind, "mail")...)
				got := q.Member.RunNext(api.Settlement{Result: api.Ack})
				harness.Equal(t, "the job", got.Kind+" "+string(got.Payload()), "mail "+payload)
			}
			_ = nc.Flush()
			after, _, _ := reads.Pending()
			return after - before
		}
		none := func(int) []string { return nil }
		// A look at the stream may come between a publish and its notice.
		if n := readsFor(q.Leader, none); n > jobs/3 {
			t.Errorf("%d reads for %d jobs of the leader's agent", n, jobs)
		}
		if n := readsFor(q.Member, none); n < jobs {
			t.Errorf("%d reads for %d jobs of another agent", n, jobs)
		}
		// Another publisher may have given the same id to another payload.
		if n := readsFor(q.Leader, func(i int) []string { return []string{api.HeaderID, fmt.Sprint(i)} }); n < jobs {
			t.Errorf("%d reads for %d jobs with ids", n, jobs)
		}
	})
}
