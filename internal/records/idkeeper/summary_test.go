package idkeeper

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/core/queue"
	"github.com/fairlead/fairlead/internal/records/follow"
)

func TestOnlyAnOrdinaryStoredJobIsRecalled(t *testing.T) {
	now := time.Unix(1_800_000_000, 17).UTC()
	for name, change := range map[string]func(*Index, *queue.Message){
		"ordinary":        func(*Index, *queue.Message) {},
		"colliding id":    func(_ *Index, m *queue.Message) { m.ID = "order-18" },
		"expiring":        func(_ *Index, m *queue.Message) { m.Expires = now },
		"delayed":         func(_ *Index, m *queue.Message) { m.Delay = time.Hour },
		"once delayed":    func(_ *Index, m *queue.Message) { m.Delayed = "handle" },
		"retried":         func(_ *Index, m *queue.Message) { m.Retried = true },
		"replacing":       func(_ *Index, m *queue.Message) { m.Replaces = new(queue.Replacement) },
		"queue has a TTL": func(t *Index, _ *queue.Message) { t.q.Definition().TTL = time.Hour },
		"deleted by hand": func(t *Index, _ *queue.Message) { t.queued.SetBounds(firstSeq, 1) },
	} {
		index, m := newOfflineIndex(t), &queue.Message{Seq: 1, ID: "order-17", Line: "d.acme", Stored: now}
		change(index, m)
		index.queued.RecordStored(follow.Numbered[queuedRow]{Seq: 1, Row: rowOf(m)})
		got := index.rebuildMessage(slices.Collect(index.queuedRows.From(1))[0], "order-17")
		if name != "ordinary" {
			m = nil
		}
		if !reflect.DeepEqual(got, m) {
			t.Errorf("%s: recalled %+v, want %+v", name, got, m)
		}
	}
}
