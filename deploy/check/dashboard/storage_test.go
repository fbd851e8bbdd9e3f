package dashboard

import (
	"fmt"
	"testing"
)

const queuesWithSharedStorage = `queues: [{name: reports, fair_share: {storage: true}, limits: {max_messages: 20}}]
`

func TestATenantShowsWhatItStores(t *testing.T) {
	a := startAgentWith(t, "reports-1", fmt.Sprintf("{embedded: {sync_interval: 2m, store_dir: %q}}", t.TempDir()), queuesWithSharedStorage)
	a.publish("reports", "acme", 0, 9)
	a.publish("reports", "globex", 0, 3)

	b := open(t, a, "light")
	b.visit(a.link())
	b.resize(phone)
	b.show(a, "/queues/reports/tenant?key=acme")
	b.reads("[data-row=Storage]", "45 % of the store, which is 60 % full")
	b.reads("[data-row=Storage] .badge", "at its share")
	b.legible("storage")
	b.clean(a)
}
