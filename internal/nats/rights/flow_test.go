package rights

import (
	"testing"

	"github.com/fairlead/fairlead/internal/base/names"
)

func TestARefusalOfFlowControlNamesItsPermission(t *testing.T) {
	for subject, want := range map[string]string{
		"$JS.FC.KV_fairlead.watch.1":        "$JS.FC.KV_fairlead.>",
		"$JS.FC._.hash.KV_fairlead.watch.1": "$JS.FC.*.*.KV_fairlead.>",
	} {
		if got := Wanted(names.New("fl", "fairlead"), queues, Publish, subject); got.Subject != want || got.Setup {
			t.Errorf("%s wants %+v, not %s", subject, got, want)
		}
	}
}
