package relay

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/client/outbox"
	"github.com/fairlead/fairlead/internal/apps/socket"
	"github.com/fairlead/fairlead/internal/base/memnet"
	"github.com/fairlead/fairlead/internal/base/relaywatch"
)

// serverName stands for the path of a socket in the relay's errors.
const serverName = "the agent"

// Service is the agent's relay. Status and Stop are safe for concurrent use.
type Service struct {
	table    Table
	listener *memnet.Listener
	server   *socket.Server
	state    *state

	life    context.Context // ends when Stop begins
	end     context.CancelFunc
	running sync.WaitGroup
}

// New returns a relay for the given table. app holds the options of the app socket. The caller must call
// [Service.Stop], even if it never starts the relay.
func New(table Table, app socket.Options, log hclog.Logger) *Service {
	app.Allow, app.Publishers, app.Logger = socket.AllowList{}, socket.AllowList{}, log
	s := &Service{table: table, listener: memnet.Listen(memnet.SocketBuffer), state: newState(log, app.Agent.Definition)}
	s.server = socket.New(socket.Adopt(s.listener, serverName), app)
	s.life, s.end = context.WithCancel(context.Background())
	return s
}

// Start begins to relay and to measure the table. It does not wait for the database. Call it once.
func (s *Service) Start() {
	s.server.Start()
	s.running.Go(s.relay)
	s.running.Go(s.keepMeasuring)
}

func (s *Service) relay() {
	agent := client.NewWithDialer(serverName, func(context.Context) (net.Conn, error) { return s.listener.Dial() })
	defer agent.Close()
	box := outbox.Outbox{Dialect: outbox.Postgres, Client: agent, Logger: slog.New(slog.DiscardHandler)} // the state logs each round
	if err := box.Relay(relaywatch.With(s.life, s), s.table.DB); err != nil {
		s.Record(relaywatch.Round{Err: err})
	}
}

// Record implements [relaywatch.Watcher].
func (s *Service) Record(round relaywatch.Round) {
	round.Err = s.table.diagnose(s.life, round.Err)
	s.state.recordRound(time.Now(), round)
}

// Table implements [relaywatch.Watcher].
func (s *Service) Table() string { return s.table.name() }

// LargestPayload implements [relaywatch.Watcher]. The limit of NATS applies to a job as it is stored, so a queue that
// compresses can take larger payloads.
func (s *Service) LargestPayload() int64 {
	largest := s.server.Agent.MaxStored()
	for _, q := range s.server.Agent.Definitions() {
		if q.Compress != nil {
			if largest == 0 || q.Limits.MaxPayload == 0 {
				return 0
			}
			largest = max(largest, q.Limits.MaxPayload)
		}
	}
	return largest
}

func (s *Service) keepMeasuring() {
	for wasEmpty := true; ; {
		size, err := s.table.measure(s.life, wasEmpty)
		wasEmpty, err = err == nil && size.rows == 0, s.table.diagnose(s.life, err)
		if s.life.Err() != nil {
			return
		}
		s.state.recordSize(size, err)
		select {
		case <-s.life.Done():
			return
		case <-time.After(measureInterval):
		}
	}
}

// Status returns the state of the relay and its table, and the warnings about them. It sends no request.
func (s *Service) Status() (*api.OutboxStatus, []string) { return s.state.describe(time.Now()) }

// Stop ends the relay, and gives its batch up to five seconds to finish. It waits for that until ctx ends. Rows that are
// not deleted by then stay in the table. Stop can be called twice.
func (s *Service) Stop(ctx context.Context) error {
	s.end()
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		s.running.Wait()
	}()
	var err error
	select {
	case <-stopped:
	case <-ctx.Done():
		err = ctx.Err()
	}
	return errors.Join(err, s.server.Stop(ctx))
}
