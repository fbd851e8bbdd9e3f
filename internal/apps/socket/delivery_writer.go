package socket

import (
	"net/http"
	"time"

	"github.com/fairlead/fairlead/internal/apps/delivery"
)

// deliveryWriter writes an HTTP response that delivers jobs to a worker. It then tells the delivery registry, which
// tracks running jobs, whether the write succeeded.
type deliveryWriter struct {
	*exchange
	contentType string
	ds          []delivery.Delivery
	noted       int                 // how many of ds Options.NoteDeliveries has had
	fenced      []delivery.Delivery // the deliveries in the next chunk that depend on a consumer lease
}

// preparePayload returns a job's payload as it was published, and decompresses it if necessary. It returns false if the
// job must not be delivered, which happens in two cases:
//
//   - The consumer lease (the exclusive right to consume the queue) has expired. The job returns to its queue.
//   - The payload cannot be decompressed. The agent rejects the job on the app's behalf.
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

// write sends the next chunk of the response. With this chunk, the response covers the deliveries a.ds[:end]. After the
// last chunk, write marks all deliveries as written. If a write fails, it returns all the jobs to their queues and
// aborts the request.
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
		a.Agent.NoteDeliveries(a.ds[a.noted:end]) // as late as possible, because a kill after this costs the jobs an attempt
		a.noted = end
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

// closeOnLeaseExpiry keeps a slow write from delivering jobs after their consumer lease (the exclusive right to consume
// their queue) has expired. A write can take long if the app reads slowly. If the lease expires in that time, the
// connection is closed. Call the returned function when the write has ended.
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
