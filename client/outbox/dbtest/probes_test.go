package dbtest

import (
	"bytes"
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/outbox"
)

// The steps of a relay that tests refer to. The other steps are named after their SQL.
const (
	stepRequest    = "send the request"
	stepPartStored = "send the rest of a partly stored batch"
	stepCommitted  = "go on after the commit"
)

// A probe stands between a relay and both the database and the agent. It calls step before each step of the relay.
type probe struct {
	step         func(name string)
	losesAnswer  atomic.Bool  // the first answer is lost, and its connection breaks after stepPartStored
	transactions atomic.Int32 // those that are open

	mu   sync.Mutex
	sent bytes.Buffer
}

func (p *probe) before(name string) {
	if p.step != nil {
		p.step(name)
	}
}

// pauseAt makes the relay wait when it first comes to the named step, until resume is called. await returns once it is
// there.
func (p *probe) pauseAt(tb testing.TB, at string) (await, resume func()) {
	var reached atomic.Bool
	resumed := make(chan struct{})
	p.step = func(name string) {
		if name == at && !reached.Swap(true) {
			select {
			case <-resumed:
			case <-tb.Context().Done():
			}
		}
	}
	return func() { eventually(tb, "the relay is about to "+at, reached.Load) }, func() { close(resumed) }
}

// linesByRequest returns how many jobs each request to the agent has had.
func (p *probe) linesByRequest() (lines []int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, request := range strings.Split(p.sent.String(), "POST /v1/")[1:] {
		// Only a line ends in a newline without a carriage return, and a chunk of the body cannot split a single byte.
		lines = append(lines, strings.Count(request, "\n")-strings.Count(request, "\r\n"))
	}
	return lines
}

// agent returns a client of the agent at socket.
func (p *probe) agent(socket string) *client.Client {
	return client.NewWithDialer(socket, func(ctx context.Context) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
		if err != nil {
			return nil, err
		}
		return &probedSocket{Conn: conn, probe: p, answered: make(chan struct{}), continued: make(chan struct{})}, nil
	})
}

// partBytes is how much of a batch is sent before stepPartStored. It is more than the agent buffers.
const partBytes = 256 << 10

type probedSocket struct {
	net.Conn
	*probe
	written   int
	answer    sync.Once
	answered  chan struct{} // closed at the first result, or error
	continued chan struct{} // closed after stepPartStored
}

func (s *probedSocket) Write(data []byte) (int, error) {
	switch {
	case s.written == 0:
		s.before(stepRequest)
	case s.step != nil && s.written < partBytes && s.written+len(data) >= partBytes:
		<-s.answered
		s.before(stepPartStored)
		close(s.continued)
	}
	s.written += len(data)
	s.mu.Lock()
	s.sent.Write(data)
	s.mu.Unlock()
	return s.Conn.Write(data)
}

func (s *probedSocket) Read(data []byte) (int, error) {
	n, err := s.Conn.Read(data)
	if err != nil || bytes.Contains(data[:n], []byte("}\n")) {
		s.answer.Do(func() { close(s.answered) })
		if s.losesAnswer.Swap(false) {
			<-s.continued
			return 0, io.ErrUnexpectedEOF
		}
	}
	return n, err
}

// database returns a new pool, which the caller closes.
func (p *probe) database(driverName, source string) *sql.DB {
	plain, err := sql.Open(driverName, source)
	if err != nil {
		panic(err)
	}
	defer plain.Close()
	return sql.OpenDB(connector{p, plain.Driver(), source})
}

// startRelay runs a relay through the probe.
func (p *probe) startRelay(d *database, a *agent) (stop func()) {
	db := p.database(d.driver, d.source)
	d.tb.Cleanup(func() { db.Close() })
	return startRelay(d.tb, d.box(p.agent(a.Socket())), db)
}

type connector struct {
	*probe
	driver driver.Driver
	source string
}

func (c connector) Driver() driver.Driver { return c.driver }

func (c connector) Connect(context.Context) (driver.Conn, error) {
	conn, err := c.driver.Open(c.source)
	if err != nil {
		return nil, err
	}
	return probedConn{conn.(fullConn), c.probe}, nil
}

type fullConn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.QueryerContext
	driver.ExecerContext
	driver.SessionResetter
}

type probedConn struct {
	fullConn
	*probe
}

func (c probedConn) BeginTx(ctx context.Context, options driver.TxOptions) (driver.Tx, error) {
	c.before("begin")
	tx, err := c.fullConn.BeginTx(ctx, options)
	if err != nil {
		return nil, err
	}
	c.transactions.Add(1)
	return probedTx{tx, c.probe}, nil
}

func (c probedConn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	c.before(fmt.Sprintf("%.24s", query))
	return c.fullConn.QueryContext(ctx, query, args)
}

func (c probedConn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	c.before(fmt.Sprintf("%.24s", query))
	return c.fullConn.ExecContext(ctx, query, args)
}

type probedTx struct {
	driver.Tx
	*probe
}

func (tx probedTx) Commit() error {
	defer tx.transactions.Add(-1)
	tx.before("commit")
	defer tx.before(stepCommitted)
	return tx.Tx.Commit()
}

func (tx probedTx) Rollback() error {
	defer tx.transactions.Add(-1)
	return tx.Tx.Rollback()
}

func loggerTo(w io.Writer) *slog.Logger { return slog.New(slog.NewTextHandler(w, nil)) }

// A ledger numbers the jobs that a test writes, and knows the order in which each tenant must get them.
type ledger struct {
	padding int // bytes in each payload
	last    int
	want    map[string][]int // by "queue/tenant"
}

type numbered struct {
	N       int    `json:"n"`
	Padding string `json:"padding"`
}

// largeEnough is the number of jobs, and their padding, that makes a batch reach stepPartStored.
const largeEnough, largePadding = 60, 6000

// next returns count jobs for queue. The tenants take turns.
func (l *ledger) next(count int, queue string, tenants ...string) (jobs []outbox.Job) {
	if l.want == nil {
		l.want = map[string][]int{}
	}
	for i := range count {
		l.last++
		tenant := tenants[i%len(tenants)]
		l.want[queue+"/"+tenant] = append(l.want[queue+"/"+tenant], l.last)
		data, _ := json.Marshal(numbered{l.last, strings.Repeat("x", l.padding)})
		jobs = append(jobs, outbox.NewJob(queue, client.Message{Key: tenant, Data: data}))
	}
	return jobs
}

// numbers returns the numbers of jobs, in the form of ledger.want.
func numbers(tb testing.TB, jobs ...[]api.Job) map[string][]int {
	got := map[string][]int{}
	for _, list := range jobs {
		for _, job := range list {
			var payload numbered
			check(tb, json.Unmarshal(job.Payload(), &payload))
			got[job.Queue+"/"+job.Key] = append(got[job.Queue+"/"+job.Key], payload.N)
		}
	}
	return got
}
