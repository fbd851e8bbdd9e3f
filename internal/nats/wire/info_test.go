package wire

import (
	"errors"
	"fmt"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/testkit/natstest"
)

// Subjects that go while others are being listed have nobody forgotten.
func TestSubjectsWhileSomeGo(t *testing.T) {
	const limit = 10
	for gone := range 30 { // between the first page and the second
		var there []string
		for i := range 45 {
			there = append(there, fmt.Sprintf("q.%02d", i))
		}
		pages := 0
		all, err := mergePages(func(offset int) (*StreamInfo, error) {
			if pages++; pages == 2 {
				there = there[gone:]
			}
			if pages > 100 {
				t.Fatal("it lists for ever")
			}
			offset = min(offset, len(there))
			page := &StreamInfo{Total: len(there), Offset: offset, Limit: limit}
			page.State.Subjects = map[string]uint64{}
			for _, s := range there[offset:min(offset+limit, len(there))] {
				page.State.Subjects[s] = 1
			}
			return page, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range there {
			if all.State.Subjects[s] == 0 {
				t.Errorf("%d have gone, and %s is missing: there are %d", gone, s, len(all.State.Subjects))
				break
			}
		}
	}
}

func TestAListingEndsWithTheMessagesThatItCounts(t *testing.T) {
	for name, c := range map[string]struct {
		counted, lastNow, want uint64
		subjects               int
	}{
		"nothing came meanwhile":        {10, 120, 100, 1},
		"three came meanwhile":          {13, 120, 103, 1},
		"some were removed meanwhile":   {8, 120, 100, 1},
		"more than the stream ever had": {13, 101, 100, 1},
		"several pages":                 {13, 120, 100, 6},
	} {
		listing, now := &StreamInfo{Total: c.subjects, Limit: 5}, &StreamInfo{}
		listing.State.LastSeq, listing.State.Messages = 100, 10
		listing.State.Subjects = map[string]uint64{"a": c.counted}
		now.State.LastSeq = c.lastNow
		err := listing.Align(func() (*StreamInfo, error) { return now, nil })
		if err != nil || listing.State.LastSeq != c.want {
			t.Errorf("%s: it ends at %d, want %d: %v", name, listing.State.LastSeq, c.want, err)
		}
	}
}

// Without a leader any replica describes its stream, as far as it has got.
func TestOnlyAStreamWithALeaderIsBelieved(t *testing.T) {
	for cluster, want := range map[string]error{
		`null`:                       nil,
		`{"name":"c","leader":"n1"}`: nil,
		`{"name":"c"}`:               ErrUnavailable,
	} {
		nc := natstest.StartCoreServer(t, 0)
		if _, err := nc.Subscribe("$JS.API.STREAM.INFO.S", func(m *nats.Msg) {
			_ = m.Respond([]byte(`{"state":{"last_seq":7},"cluster":` + cluster + `}`))
		}); err != nil {
			t.Fatal(err)
		}
		w := newWire(t, nc)
		if _, err := w.Info(t.Context(), "S", "", 0); !errors.Is(err, want) {
			t.Errorf("the description with cluster %s: got %v, want %v", cluster, err, want)
		}
		if info, err := Roughly(w.Info(t.Context(), "S", "", 0)); err != nil || info.State.LastSeq != 7 {
			t.Errorf("the rough description with cluster %s: %+v, %v", cluster, info, err)
		}
		if _, err := w.Subjects(t.Context(), "S", ">"); !errors.Is(err, want) {
			t.Errorf("the subjects with cluster %s: got %v, want %v", cluster, err, want)
		}
	}
}
