package dbtest

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/clienttest"
	"github.com/fairlead/fairlead/client/outbox"
	"github.com/fairlead/fairlead/internal/base/memnet"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// agentState says how an ailingAgent answers.
type agentState = int32

const (
	healthy      agentState = iota
	frozen                  // it answers nothing
	disconnected            // it answers only for its status, which says that NATS is away
	refusing                // as before, but it refuses every job at once
)

// ailingAgent is an agent in virtual time whose state a test sets.
type ailingAgent struct {
	*client.Client
	state   atomic.Int32
	batches atomic.Int32
}

func startAilingAgent(t *testing.T, state agentState) *ailingAgent {
	a, listener := new(ailingAgent), memnet.Listen(memnet.SocketBuffer)
	a.state.Store(state)
	server := &http.Server{Handler: a}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	a.Client = client.NewWithDialer("memory", func(context.Context) (net.Conn, error) { return listener.Dial() })
	return a
}

func (a *ailingAgent) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	state, lines := a.state.Load(), 0
	for in := json.NewDecoder(r.Body); in.Decode(new(any)) == nil; {
		lines++
	}
	a.batches.Add(int32(min(lines, 1)))
	if state == frozen || state == disconnected && lines > 0 {
		<-r.Context().Done()
		return
	}
	if lines == 0 {
		fmt.Fprintf(w, `{"broker":{"connected":%t}}`, state == healthy)
	}
	for range lines {
		if state == refusing {
			fmt.Fprintf(w, `{"error":{"code":%q,"message":"no"}}`+"\n", api.CodeBroker)
		} else {
			fmt.Fprintln(w, `{"seq":1,"duplicate":false}`)
		}
	}
}

func TestARelayWithoutAnswersLeavesTheTableToAnother(t *testing.T) {
	for _, state := range []agentState{frozen, disconnected} {
		synctest.Test(t, func(t *testing.T) {
			d, ailing, written := newDatabase(t, outbox.SQLite), startAilingAgent(t, state), ledger{}
			d.commit(written.next(1, "mail", "acme")...)
			startRelay(t, d.box(ailing.Client), d.DB)
			time.Sleep(50 * time.Millisecond)
			startRelay(t, d.box(startAilingAgent(t, healthy).Client), d.DB)
			time.Sleep(11 * time.Second)
			late := 0
			for i := range 30 {
				d.commit(written.next(1, fmt.Sprint("queue-", i), "acme")...)
				time.Sleep(1050 * time.Millisecond) // each relay comes first in turn
				late += int(d.stats().Rows)
			}
			expect.Equal(t, "the rows that waited for a second", late, 0)
			expect.Equal(t, "the batches that the ailing agent got", ailing.batches.Load(), 1)
		})
	}
}

func TestALoneRelayResumesWhenItsAgentIsBack(t *testing.T) {
	for _, state := range []agentState{frozen, disconnected} {
		synctest.Test(t, func(t *testing.T) {
			d, a := newDatabase(t, outbox.SQLite), startAilingAgent(t, state)
			d.commit(new(ledger).next(1, "mail", "acme")...)
			startRelay(t, d.box(a.Client), d.DB)
			time.Sleep(3 * time.Minute)
			a.state.Store(healthy)
			time.Sleep(21 * time.Second) // an unanswered request, and the hold after it
			expect.Equal(t, "rows", d.stats().Rows, 0)
		})
	}
}

func TestARefusalNeverMakesARelayWaitForItsAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, a := newDatabase(t, outbox.SQLite), startAilingAgent(t, refusing)
		d.commit(new(ledger).next(1, "mail", "acme")...)
		startRelay(t, d.box(a.Client), d.DB)
		time.Sleep(5500 * time.Millisecond)
		expect.Equal(t, "the batches, one each second", a.batches.Load(), 6)
	})
}

func TestRelayOnceDoesNotWaitForItsAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, a, began := newDatabase(t, outbox.SQLite), startAilingAgent(t, frozen), time.Now()
		d.commit(new(ledger).next(1, "mail", "acme")...)
		_, err := d.box(a.Client).RelayOnce(t.Context(), d.DB)
		expect.Equal(t, "whether it fails", err != nil, true)
		expect.Equal(t, "its time", time.Since(began), 10*time.Second)
	})
}

func TestARelayWorksWithTheFakeAgent(t *testing.T) {
	t.Parallel()
	d, fake := newDatabase(t, outbox.SQLite), clienttest.New(t)
	c := client.New(fake.Socket)
	defer c.Close()
	d.commit(new(ledger).next(1, "default", "acme")...)
	expect.Equal(t, "published rows", d.relayOnce(c), 1)
	defer startRelay(t, d.box(c), d.DB)()
	d.commit(new(ledger).next(1, "default", "acme")...)
	d.awaitRows(0)
	waiting, _ := fake.Waiting()
	expect.Equal(t, "jobs", waiting, 2)
}
