package socket

import (
	"net/http"
	"time"

	"github.com/fairlead/fairlead/agent/delivery"
)

// deliveryWriter is an answer with deliveries.
type deliveryWriter struct {
	*exchange
	contentType string
	ds          []delivery.Delivery
	fenced      []delivery.Delivery // those in the next piece that have a tenure
}

// preparePayload returns a delivery's payload as it was published. It is false when there is nothing to write: the tenure is over, and
// the message goes back; or nobody can read the payload, and the message is rejected in its app's place.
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

// write writes the next piece of the answer: the deliveries before this one. When it cannot be written, all of them go back.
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

// closeOnLeaseExpiry closes the connection when the trust ends under which ds were taken, until what it returns is called: an app that
// reads slowly can take long.
func (x *exchange) closeOnLeaseExpiry(ds []delivery.Delivery) (written func()) {
	ends := delivery.TrustEnds(ds)
	if ends == nil {
		return func() {}
	}
	done := make(chan struct{})
	x.work.Go(func() {
		for left := time.Until(ends()); left > 0; left = time.Until(ends()) {
			select {
			case <-time.After(left): // it may have been renewed meanwhile
			case <-done:
				return
			}
		}
		_ = x.conn().Close()
	})
	return func() { close(done) }
}
