package main

import (
	"context"
	"fmt"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
)

const parts = 200 // of an import

// requestExport exports a document after its earlier exports. A lock is shared by all tenants, so its name includes the tenant.
func requestExport(ctx context.Context, tenant, document, format string) error {
	_, err := client.Publish(ctx, "exports", client.Message{Kind: "export", Key: tenant, Lock: tenant + "/" + document, Data: []byte(document + "." + format)})
	return err
}

// setReportHour creates or moves a tenant's daily report.
func setReportHour(ctx context.Context, tenant string, hour int, timezone string) error {
	when := client.When{Cron: fmt.Sprintf("0 %d * * *", hour), Timezone: timezone}
	_, err := client.Schedule(ctx, "exports", "daily-report", when, client.Message{Kind: "report", Key: tenant})
	return err
}

// startImport publishes the parts, which may all hold the lock at once, and then a notice, which needs the lock for itself.
// If a part is refused, the notice is not published, and the results show how many parts were stored.
func startImport(ctx context.Context, tenant, id string) ([]api.Published, error) {
	jobs, lock := make([]client.Message, parts), tenant+"/"+id
	for n := range jobs {
		jobs[n] = client.Message{Kind: "part", Key: tenant, Lock: lock, LockLimit: 1_000_000, ID: id, Dedup: client.DedupNone, Data: fmt.Append(nil, n)}
	}
	return client.PublishInOrder(ctx, "exports", append(jobs, client.Message{Kind: "notice", Key: tenant, Lock: lock, Data: []byte(id)}))
}

// placeOrder emits one event. The configuration decides which queues get it.
func placeOrder(ctx context.Context, tenant, order string) error {
	_, err := client.Emit(ctx, "orders.created", client.Message{Key: tenant, ID: order, Data: []byte(order)})
	return err
}
