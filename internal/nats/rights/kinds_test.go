package rights

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
)

func TestEveryKindHasItsNameConditionAndRights(t *testing.T) {
	n, q := names.New("fl", "fairlead"), config.Queue{Name: "orders"}
	for _, k := range Kinds() {
		if row := kinds[k]; row.stream == nil || row.neededBy == nil || row.rights == nil {
			t.Fatalf("kind %d needs a row in kinds with stream, neededBy and rights", k)
		}
		stream := k.Stream(n, q.Name)
		if kind, queue, ok := KindOf(n, stream); !ok || kind != k || queue != q.Name {
			t.Errorf("stream %s of kind %d is read as kind %d of queue %q (%t)", stream, k, kind, queue, ok)
		}
		for _, later := range Kinds()[k+1:] {
			if row := kinds[later]; row.stream != nil && strings.HasPrefix(stream, later.Stream(n, "")) {
				t.Errorf("stream %s of kind %d could also be of kind %d", stream, k, later)
			}
		}
		if group := k.Rights(n, q); group.Stream != stream || group.Owner == "" || len(group.List) == 0 {
			t.Errorf("stream %s has the rights %+v", stream, group)
		}
	}
}

func TestOtherStreamsHaveNoKind(t *testing.T) {
	n := names.New("fl", "fairlead")
	for _, stream := range []string{n.EventStream(), "KV_fairlead", "OTHER_Q_orders", ""} {
		if kind, queue, ok := KindOf(n, stream); ok {
			t.Errorf("stream %q is read as kind %d of queue %q", stream, kind, queue)
		}
	}
}
