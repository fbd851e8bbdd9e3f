package socket

import (
	"bytes"
	"compress/gzip"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/broker"
)

// Long lines of a compressed batch count among the expanded bytes for as long as they are in memory, and then leave nothing behind.
func TestACompressedBatchKeepsToTheBudget(t *testing.T) {
	const budget, size = 1 << 20, 600 << 10
	r := newRig(t, func(o *Options) { o.limits.bodyBytes = budget })
	free := func(bytes int64) bool {
		ok := r.server.expanded.TryAcquire(bytes)
		if ok {
			r.server.expanded.Release(bytes)
		}
		return ok
	}
	r.store = func(p broker.Publication) (broker.Receipt, error) {
		if len(p.Data) == size && free(budget-size) {
			t.Error("a long line is in memory outside the budget")
		}
		return broker.Receipt{Seq: 1}, nil
	}
	line := func(n int) string { return `{"data":"` + strings.Repeat("x", n) + "\"}\n" }
	var body bytes.Buffer
	packer := gzip.NewWriter(&body)
	_, _ = packer.Write([]byte(line(size) + line(3*budget) + line(size) + strings.Repeat(" ", size) + "\n" + line(1)))
	_ = packer.Close()
	a := r.call("POST", "/v1/queues/plain/batch", body.String(), "Content-Encoding", "gzip")
	if strings.Count(a.body, `"seq":1`) != 3 || strings.Count(a.body, "payload_too_large") != 1 {
		t.Errorf("the answer is %s", a.body)
	}
	if !free(budget) {
		t.Error("a part of the budget is lost")
	}
}
