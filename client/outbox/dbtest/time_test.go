package dbtest

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"path"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/outbox"
	"github.com/fairlead/fairlead/internal/base/memnet"
	"github.com/fairlead/fairlead/internal/testkit/expect"
)

// slowAgent takes batches in virtual time, and records when each job arrives.
type slowAgent struct {
	*client.Client
	mu       sync.Mutex
	arrivals []string
	ids      map[string]bool
}

// startSlowAgent returns an agent that answers the lines for the queue "slow" only after the given time.
func startSlowAgent(t *testing.T, delay time.Duration) *slowAgent {
	a, began, listener := &slowAgent{ids: map[string]bool{}}, time.Now(), memnet.Listen(memnet.SocketBuffer)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		queue, lines := path.Base(path.Dir(r.URL.Path)), 0
		for in, line := json.NewDecoder(r.Body), (api.BatchMessage{}); in.Decode(&line) == nil; lines++ {
			a.mu.Lock()
			a.arrivals, a.ids[line.ID] = append(a.arrivals, fmt.Sprint(queue, " ", time.Since(began))), true
			a.mu.Unlock()
		}
		if queue == "slow" {
			select {
			case <-time.After(delay):
			case <-r.Context().Done():
				return
			}
		}
		for range lines {
			fmt.Fprintln(w, `{"seq":1,"duplicate":false}`)
		}
	})}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	a.Client = client.NewWithDialer("memory", func(context.Context) (net.Conn, error) { return listener.Dial() })
	return a
}

func (a *slowAgent) expect(t *testing.T, jobs int, arrivals ...string) {
	t.Helper()
	a.mu.Lock()
	defer a.mu.Unlock()
	expect.Equal(t, "the arrivals", a.arrivals, arrivals)
	expect.Equal(t, "different ids", len(a.ids), jobs)
}

func TestARowLeavesWithinATenthOfASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, a := newDatabase(t, outbox.SQLite), startSlowAgent(t, 0)
		startRelay(t, d.box(a.Client), d.DB)
		time.Sleep(time.Minute + time.Millisecond)
		d.commit(new(ledger).next(1, "mail", "acme")...)
		time.Sleep(time.Second)
		a.expect(t, 1, "mail 1m0.1s")
	})
}

func TestAPublishThatTimesOutIsRepeatedWithTheSameID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, a, written := newDatabase(t, outbox.SQLite), startSlowAgent(t, time.Hour), ledger{}
		d.commit(append(written.next(1, "slow", "acme"), written.next(1, "mail", "acme")...)...)
		startRelay(t, d.box(a.Client), d.DB)
		time.Sleep(21 * time.Second)
		a.expect(t, 2, "slow 0s", "mail 10s", "slow 20s")
		expect.Equal(t, "the queue of the row that stays", d.text("select group_concat(queue) from outbox"), "slow")
	})
}

func TestAStoppedRelayFinishesItsBatchWithinFiveSeconds(t *testing.T) {
	for _, c := range []struct {
		answer, stop time.Duration
		rows         int64
	}{{4 * time.Second, 4 * time.Second, 0}, {time.Hour, 5 * time.Second, 1}} {
		synctest.Test(t, func(t *testing.T) {
			d, a := newDatabase(t, outbox.SQLite), startSlowAgent(t, c.answer)
			d.commit(new(ledger).next(1, "slow", "acme")...)
			stop, began := startRelay(t, d.box(a.Client), d.DB), time.Now()
			synctest.Wait()
			stop()
			expect.Equal(t, "the time of the stop", time.Since(began), c.stop)
			expect.Equal(t, "rows", d.stats().Rows, c.rows)
		})
	}
}

func TestARelaySlowsDownAfterFiveMinutesWithoutARow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, a, written := newDatabase(t, outbox.SQLite), startSlowAgent(t, 0), ledger{}
		startRelay(t, d.box(a.Client), d.DB)
		time.Sleep(time.Millisecond)
		for _, idle := range []time.Duration{5*time.Minute - time.Second, 6 * time.Minute, 2 * time.Second} {
			time.Sleep(idle)
			d.commit(written.next(1, "mail", "acme")...)
		}
		time.Sleep(2 * time.Second)
		a.expect(t, 3, "mail 4m59.1s", "mail 10m59.1s", "mail 11m1.1s")
		time.Sleep(6*time.Minute + 200*time.Millisecond)
		d.commit(written.next(1, "mail", "acme")...)
		time.Sleep(2 * time.Second)
		a.expect(t, 4, "mail 4m59.1s", "mail 10m59.1s", "mail 11m1.1s", "mail 17m4.1s")
	})
}

func TestARelayBacksOffAfterErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, began := newDatabase(t, outbox.SQLite), time.Now()
		d.exec("drop table outbox")
		var tries []string
		db := (&probe{step: func(string) { tries = append(tries, time.Since(began).String()) }}).database(d.driver, d.source)
		defer db.Close()
		stop := startRelay(t, d.box(startSlowAgent(t, 0).Client), db)
		time.Sleep(20 * time.Second)
		stop()
		expect.Equal(t, "the tries", tries, []string{"0s", "1s", "3s", "7s", "12s", "17s"})
	})
}
