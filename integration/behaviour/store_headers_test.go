//go:build long

package behaviour

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/integration/internal/harness"
)

// A source copies headers, so the older queue gets one that names a sequence far beyond its own end.
func TestAReplacedJobFromASourceLeavesTheJournalReadable(t *testing.T) {
	harness.Slow(t)
	harness.Parallel(t)
	server := harness.StartNATS(t)
	js, err := jetstream.New(server.Connect())
	if err != nil {
		t.Fatal(err)
	}
	lastMonth := uint64(time.Now().AddDate(0, -1, 0).UnixMicro()) // sequences begin at the time of creation
	if _, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "FL_Q_q", Subjects: []string{"fl.q.q.>"}, FirstSeq: lastMonth}); err != nil {
		t.Fatal(err)
	}
	s := harness.Settings{NATS: server.URL, YAML: `
queues: [{name: newer}, {name: q, sources: [{stream: FL_Q_newer, subject: "fl.q.newer.*.*", key: "{{wildcard(2)}}"}]}]
capsules: [{name: q, queues: [q], concurrency: 100}]
`}
	a := harness.StartAgent(t, s)
	a.Submit("finished")
	a.Submit("waiting")
	harness.Equal(t, "what runs", a.RunNext(api.Settlement{Result: api.Ack}).ID, "finished")
	a.Publish("newer", "v1", api.HeaderKey, "acme", api.HeaderID, "doc")
	a.Publish("newer", "v2", api.HeaderKey, "acme", api.HeaderID, "doc", api.HeaderReplace, "true")
	harness.Eventually(t, "the newer version is copied", harness.Timeout, func() bool {
		stream, err := js.Stream(t.Context(), "FL_Q_q")
		if err != nil {
			return false
		}
		last, err := stream.GetMsg(t.Context(), stream.CachedInfo().State.LastSeq)
		return err == nil && string(last.Data) == "v2" && a.States("id=doc") != ""
	})
	a.Stop() // it writes a snapshot

	for _, wanted := range [][]harness.BatchJob{{{Data: "waiting"}, {Data: "v2"}}, nil} {
		a = harness.StartAgent(t, s)
		harness.Eventually(t, "the queue has a leader", harness.Timeout, func() bool { return a.AdminCall("GET", "/v1/queues/q", "", new(api.QueueStatus)) == nil })
		a.Publish("q", "new")
		others := a.WantRun(append(wanted, harness.BatchJob{Data: "new"}))
		harness.Equal(t, "repeats of the finished job", others["finished"], 0)
		a.Stop()
	}
}

func TestAPlainPublishersReplaceHeaderFinishesNoOtherJob(t *testing.T) {
	harness.Slow(t)
	const (
		since   = `"since":"2026-01-01T00:00:00Z"`
		byFirst = `{"id":"%s","turn":1,` + since + `,"first":{"seq":SEQ,"line":"d.%s",` + since + `}}`
	)
	for name, x := range map[string]struct{ tenant, id, header string }{
		"another tenant's sequence":         {"globex", "doc", fmt.Sprintf(byFirst, "globex:doc", "acme")},
		"that sequence with the wrong line": {"globex", "doc", fmt.Sprintf(byFirst, "globex:doc", "globex")},
		"another tenant's id":               {"globex", "doc", `{"id":"acme:doc","turn":99,` + since + `}`},
		"the sequence of another id":        {"acme", "other", fmt.Sprintf(byFirst, "acme:other", "acme")},
	} {
		harness.RunVirtually(t, name, func(t *testing.T) {
			q := harness.StartTracked(t, "fair_share: true")
			a := q.Member
			seq := publishVersion(a, "victim").Seq
			header := strings.ReplaceAll(x.header, "SEQ", fmt.Sprint(seq))
			q.Server.Publisher()("fl.q.q.d."+x.tenant, "plain", api.HeaderID, x.id, api.HeaderReplace, header)
			ran := runThrough(a, time.Second)
			slices.Sort(ran)
			harness.Equal(t, "what runs", fmt.Sprint(ran), "[plain victim]")
		})
	}
}
