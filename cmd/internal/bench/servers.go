package bench

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/agent"
)

// servers is a single JetStream server or a cluster, with a client connection to it.
type servers struct {
	url   string // the URL of the server that clients use
	js    jetstream.JetStream
	stops []func()
}

func (s *servers) stop() {
	for _, stop := range s.stops {
		stop()
	}
}

// serversFor returns the server or cluster that has the size that case c needs. It starts and connects to them on first
// use.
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
	return s, s.waitReady(ctx, c.replicas, b.RTT)
}

// startServers starts a cluster of n NATS servers, and records their URL and stop functions in s. Clients connect only
// to the first server.
func (b *bench) startServers(s *servers, n int) error {
	ports, release, err := reservePorts(2 * n)
	if err != nil {
		return err
	}
	defer release()
	address, err := b.addressOf(s, ports[0])
	if err != nil {
		return err
	}
	s.url = "nats://" + address
	settings, err := b.syncFlags()
	if err != nil {
		return err
	}
	cluster, err := b.clusterFlags(s, ports[n:])
	if err != nil {
		return err
	}
	release() // not earlier, or a proxy could have taken one of the ports
	for i := range n {
		args := []string{"bench", "nats-server", "-js", "-sd", filepath.Join(b.Dir, "server-"+ports[i]), "-a", "127.0.0.1", "-p", ports[i], "-n", ports[i]}
		stop, err := b.StartServer(slices.Concat(args, settings, cluster[i])...)
		if err != nil {
			return err
		}
		s.stops = append(s.stops, stop)
	}
	return nil
}

// clusterFlags returns the nats-server flags for each member of a cluster whose routes listen on ports. A single server
// gets no flags.
//
// The servers advertise no client addresses, and for routes they advertise only their proxies. No connection can
// therefore bypass the simulated network delay.
func (b *bench) clusterFlags(s *servers, ports []string) (flags [][]string, err error) {
	flags = make([][]string, len(ports))
	if len(ports) == 1 {
		return flags, nil
	}
	addresses := make([]string, len(ports))
	for i, port := range ports {
		if addresses[i], err = b.addressOf(s, port); err != nil {
			return nil, err
		}
	}
	for i, port := range ports {
		others := slices.Concat(addresses[:i], addresses[i+1:])
		flags[i] = []string{
			"--cluster_name", "bench", "--cluster", "nats://127.0.0.1:" + port, "--cluster_advertise", addresses[i], "--no_advertise",
			"--routes", "nats://" + strings.Join(others, ",nats://"),
		}
	}
	return flags, nil
}

// addressOf returns the address that clients and peers should use to reach a server's port. If b.RTT is set, it starts
// a delaying proxy and returns the proxy's address. The proxy stops when s does.
func (b *bench) addressOf(s *servers, port string) (string, error) {
	address := "127.0.0.1:" + port
	if b.RTT == 0 {
		return address, nil
	}
	proxy, err := delayProxy(address, b.RTT)
	if err != nil {
		return "", err
	}
	s.stops = append(s.stops, func() { _ = proxy.Close() })
	return proxy.Addr().String(), nil
}

// reservePorts listens on n free loopback ports, and keeps them reserved until release is called. It is safe to call
// release twice.
func reservePorts(n int) (ports []string, release func(), err error) {
	var listeners []net.Listener
	release = func() {
		for _, l := range listeners {
			_ = l.Close()
		}
	}
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			release()
			return nil, nil, fmt.Errorf("bench: %w", err)
		}
		listeners = append(listeners, l)
		ports = append(ports, strconv.Itoa(l.Addr().(*net.TCPAddr).Port))
	}
	return ports, release, nil
}

// waitReady waits until the servers can create a stream with the given number of replicas. It gives up after
// stallTimeout.
func (s *servers) waitReady(ctx context.Context, replicas int, rtt time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, stallTimeout)
	defer cancel()
	name := newPrefix()
	for {
		try, cancel := context.WithTimeout(ctx, time.Second+rtt)
		_, err := s.js.CreateStream(try, jetstream.StreamConfig{Name: name, Subjects: []string{name}, Replicas: replicas})
		cancel()
		if err == nil {
			return s.deleteStreams(name)
		}
		if ctx.Err() != nil {
			return fmt.Errorf("%w: %s: %w", agent.ErrBroker, s.url, err)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// noSuitablePeers is JetStream's error code for a stream that too few servers can hold.
const noSuitablePeers jetstream.ErrorCode = 10005

// createStream creates a stream. A cluster that has just formed can take one of its servers for offline, even after
// waitReady has succeeded. createStream therefore repeats a request that finds too few servers, until stallTimeout.
func (s *servers) createStream(ctx context.Context, c jetstream.StreamConfig) error {
	for giveUpAt := time.Now().Add(stallTimeout); ; time.Sleep(20 * time.Millisecond) {
		_, err := s.js.CreateStream(ctx, c)
		refusal, ok := errors.AsType[*jetstream.APIError](err)
		if !ok || refusal.ErrorCode != noSuitablePeers || c.Replicas <= 1 || time.Now().After(giveUpAt) {
			return err
		}
	}
}

// newPrefix returns a random prefix for stream names, so that a benchmark's streams do not collide with any others.
func newPrefix() string { return "bench-" + strings.ToLower(rand.Text()[:8]) }

// deleteStreams deletes every stream whose lower-cased name contains prefix.
func (s *servers) deleteStreams(prefix string) error {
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
