package broker

import (
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/agent/broker/headers"
	"github.com/fairlead/fairlead/agent/broker/streams"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/bubble"
)

// A distantServer is reached over connections that delay what the client writes.
type distantServer struct {
	*externalServer
	delay atomic.Int64 // in nanoseconds; it must be 0 during a handshake, which would stop the virtual clock
}

func (s *distantServer) InProcessConn() (net.Conn, error) {
	conn, err := s.externalServer.InProcessConn()
	if err != nil {
		return nil, err
	}
	return &delayedConn{Conn: conn, delay: &s.delay}, nil
}

// A delayedConn delivers its writes late, but in order. A write does not block, because nats.go holds a mutex.
type delayedConn struct {
	net.Conn
	delay    *atomic.Int64
	previous chan struct{} // closed when the previous write is delivered
}

func (c *delayedConn) Write(p []byte) (int, error) {
	data, previous, delivered := string(p), c.previous, make(chan struct{})
	c.previous = delivered
	time.AfterFunc(time.Duration(c.delay.Load()), func() {
		defer close(delivered)
		if previous != nil {
			<-previous
		}
		_, _ = c.Conn.Write([]byte(data)) // the reader notices a closed connection
	})
	return len(p), nil
}

// An event with an id takes several writes, and the id's window can end between any two of them. The queue remembers
// ids for longer than the event stream does.
func TestAnEventAtTheEndOfItsWindowIsADuplicateOrReachesTheQueue(t *testing.T) {
	const delay = 100 * time.Millisecond
	for name, firstIsStored := range map[string]bool{"after an event": true, "after an agent that died with its claim": false} {
		bubble.Run(t, name, func(t *testing.T) {
			server := &distantServer{externalServer: newExternalServer(t)}
			r := server.rig(func(q *config.Queue) { q.Subscribe, q.DedupWindow = []string{"paid"}, time.Hour })
			options := server.options()
			options.InProcess = server
			distant := connect(t, options)
			emit := func(c *Client, id string) Receipt {
				receipt, err := c.Emit(testContext(t), Publication{Key: "acme", Kind: "paid", ID: id}, nil)
				if err != nil {
					t.Fatal(err)
				}
				return receipt
			}

			server.delay.Store(int64(delay))
			defer server.delay.Store(0)
			var jobs, duplicates uint64
			for left := delay / 2; left < 6*delay; left += delay {
				id := fmt.Sprint(left)
				var holder Receipt
				if firstIsStored {
					holder = emit(r.Client, id)
					jobs++
				} else if _, err := r.storeEvent(testContext(t), &nats.Msg{
					Subject: r.names.EventClaim(), Header: nats.Header{headers.MsgID: {"acme:paid:" + id}},
				}); err != nil {
					t.Fatal(err)
				}
				time.Sleep(streams.EventWindow - left)
				switch got := emit(distant, id); {
				case !got.Duplicate:
					jobs++
				case got.Seq == holder.Seq:
					duplicates++
				default:
					t.Fatalf("%v before the end, the event is a duplicate of %d, but the first one is %d", left, got.Seq, holder.Seq)
				}
				time.Sleep(streams.EventWindow + time.Second)
				if stored := r.stored(); stored != jobs {
					t.Fatalf("%v before the end, the queue has %d of the %d events that were reported as new", left, stored, jobs)
				}
			}
			// A repeat is recognized if both its claim and its next write arrive in time.
			if firstIsStored && duplicates != 4 {
				t.Errorf("%d repeats were duplicates, want 4", duplicates)
			}
		})
	}
}
