package socket

import (
	"net/http"
	"time"

	"github.com/fairlead/fairlead/agent/delivery"
)

// deliveryWriter writes a response that carries deliveries, and tells the delivery registry whether they were written.
type deliveryWriter struct {
	*exchange
	contentType string
	ds          []delivery.Delivery
	fenced      []delivery.Delivery // the deliveries in the next chunk that depend on a consumer lease
}

// preparePayload returns the delivery's payload as it was published, decompressing it if necessary. It returns false if
// the job must not be delivered. If the queue's consumer lease has expired, the job returns to its queue. If the
// payload cannot be decompressed, the agent rejects the job on the app's behalf.
func (x *exchange) preparePayload(d *delivery.Delivery) ([]byte, bool) {
	m := d.Message
	if m.Tenure != nil && !m.Tenure.Trusted(time.Now()) {
		x.Book.Unwritten([]delivery.Delivery{*d})
		return nil, false
	}
	if !m.Compressed {
		return m.Data, true
	}
	q, _ := x.Agent.Definition(m.Queue)
	data, err := m.Payload(q.Limits.MaxPayload)
	if err == nil {
		return data, true
	}
	x.Logger.Warn("a job is not delivered: its payload cannot be expanded", "queue", m.Queue, "seq", m.Seq, "key", m.Key, "error", err)
	damaged := *d
	x.work.Go(func() { x.Book.RejectDamaged(x.workCtx, &damaged, err.Error()) })
	return nil, false
}

// write writes the next chunk of the response, which covers the deliveries before index end. After the last chunk it
// marks all deliveries as written. If a write fails, it returns all the jobs to their queues and aborts the request.
func (a *deliveryWriter) write(chunk []byte, end int) {
	last := end == len(a.ds)
	if length := len(chunk); !a.headerWritten {
		if !last {
			length = -1
		}
		a.writeHeader(http.StatusOK, a.contentType, length)
	}
	written := a.closeOnLeaseExpiry(a.fenced)
	err := a.r.Context().Err()
	if err == nil {
		_, err = a.w.Write(chunk)
	}
	if err == nil && last {
		err = a.rc.Flush()
	}
	written()
	if err != nil {
		a.Book.Unwritten(a.ds)
		a.Logger.Debug("the answer of a pull could not be written", "deliveries", len(a.ds), "error", err)
		panic(http.ErrAbortHandler)
	}
	if a.fenced = a.fenced[:0]; last {
		a.Book.Written(a.ds)
	}
}

// closeOnLeaseExpiry closes the connection if the consumer lease of ds expires during a write, which can take long if
// the app reads slowly. Call the returned function after the write.
func (x *exchange) closeOnLeaseExpiry(ds []delivery.Delivery) (written func()) {
	ends := delivery.TrustEnds(ds)
	if ends == nil {
		return func() {}
	}
	done := make(chan struct{})
	x.work.Go(func() {
		for left := time.Until(ends()); left > 0; left = time.Until(ends()) {
			select {
			case <-time.After(left): // check again: the lease may have been renewed
			case <-done:
				return
			}
		}
		_ = x.conn().Close()
	})
	return func() { close(done) }
}
