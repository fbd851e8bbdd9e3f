package bench

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent"
)

// servers are one JetStream server, or a cluster of them.
type servers struct {
	url   string // of one
	js    jetstream.JetStream
	stops []func()
}

func (s *servers) stop() {
	for _, stop := range s.stops {
		stop()
	}
}

// Serve is nats-server with its flags, but without its log. It returns when it was stopped.
func Serve(args []string) error {
	o, err := server.ConfigureOptions(flag.NewFlagSet("nats-server", flag.ContinueOnError), args, nil, nil, nil)
	if err != nil {
		return fmt.Errorf("bench: %w", err)
	}
	s, err := server.NewServer(o)
	if err != nil {
		return fmt.Errorf("bench: %w", err)
	}
	s.Start()
	s.WaitForShutdown()
	return nil
}

// serversFor returns those on which c is measured. They are started when they are first needed.
func (b *bench) serversFor(ctx context.Context, c Case) (*servers, error) {
	if s := b.servers[c.replicas]; s != nil {
		return s, nil
	}
	s := &servers{url: b.URL}
	b.servers[c.replicas] = s
	if b.URL == "" {
		if err := b.startServers(s, c.replicas); err != nil {
			return nil, err
		}
	}
	nc, err := nats.Connect(s.url, nats.Name("fairlead bench"), nats.RetryOnFailedConnect(b.URL == ""), nats.ReconnectWait(20*time.Millisecond), nats.MaxReconnects(-1))
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", agent.ErrBroker, s.url, err)
	}
	s.stops = append([]func(){nc.Close}, s.stops...)
	if s.js, err = jetstream.New(nc); err != nil {
		return nil, fmt.Errorf("bench: %w", err)
	}
	return s, s.ready(ctx, c.replicas, b.RTT)
}

// startServers starts n servers.
func (b *bench) startServers(s *servers, n int) error {
	ports, err := freePorts(2 * n)
	if err != nil {
		return err
	}
	s.url = "nats://127.0.0.1:" + ports[0]
	if b.RTT > 0 {
		proxy, err := delayProxy("127.0.0.1:"+ports[0], b.RTT)
		if err != nil {
			return err
		}
		s.url = "nats://" + proxy.Addr().String()
		s.stops = append(s.stops, func() { _ = proxy.Close() })
	}
	settings, err := b.syncFlags()
	if err != nil {
		return err
	}
	for i := range n {
		args := []string{"bench", "nats-server", "-js", "-sd", filepath.Join(b.Dir, "server-"+ports[i]), "-a", "127.0.0.1", "-p", ports[i], "-n", ports[i]}
		args = append(args, settings...)
		if n > 1 {
			routes := "nats://127.0.0.1:" + strings.Join(ports[n:], ",nats://127.0.0.1:")
			args = append(args, "--cluster_name", "bench", "--cluster", "nats://127.0.0.1:"+ports[n+i], "--routes", routes)
		}
		stop, err := b.Start(args...)
		if err != nil {
			return err
		}
		s.stops = append(s.stops, stop)
	}
	return nil
}

// syncFlags returns the server's flags for b.Sync. The setting has no flag of its own, so it goes into a file.
func (b *bench) syncFlags() ([]string, error) {
	if !b.Sync {
		return nil, nil
	}
	path := filepath.Join(b.Dir, "nats.conf")
	if err := os.WriteFile(path, []byte("jetstream {sync_interval: always}\n"), 0o600); err != nil {
		return nil, fmt.Errorf("bench: %w", err)
	}
	return []string{"-c", path}, nil
}

// freePorts returns ports of the loopback on which nobody listens.
func freePorts(n int) ([]string, error) {
	ports := make([]string, n)
	for i := range ports {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, fmt.Errorf("bench: %w", err)
		}
		defer l.Close() // at the end, so that none comes twice
		ports[i] = strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
	}
	return ports, nil
}

// ready waits until a stream can have so many replicas.
func (s *servers) ready(ctx context.Context, replicas int, rtt time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	name := newPrefix()
	for {
		try, cancel := context.WithTimeout(ctx, time.Second+rtt)
		_, err := s.js.CreateStream(try, jetstream.StreamConfig{Name: name, Subjects: []string{name}, Replicas: replicas})
		cancel()
		if err == nil {
			return s.remove(name)
		}
		if ctx.Err() != nil {
			return fmt.Errorf("%w: %s: %w", agent.ErrBroker, s.url, err)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// newPrefix returns a name that nothing else on a server has.
func newPrefix() string { return "bench-" + strings.ToLower(rand.Text()[:8]) }

// remove deletes the streams whose names contain prefix.
func (s *servers) remove(prefix string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	var mine []string
	names := s.js.StreamNames(ctx)
	for name := range names.Name() {
		if strings.Contains(strings.ToLower(name), prefix) {
			mine = append(mine, name)
		}
	}
	err := names.Err()
	for _, name := range mine {
		err = errors.Join(err, s.js.DeleteStream(ctx, name))
	}
	return err
}
