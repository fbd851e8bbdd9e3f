package bench

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"net"
	"path/filepath"
	"slices"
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
	return s, s.waitReady(ctx, c.replicas, b.RTT)
}

// startServers starts n servers. Clients use only the first one.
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
	release() // only now, or a proxy could have taken one of the ports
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

// clusterFlags returns the flags of each server of a cluster whose routes listen on ports. A single server gets none.
//
// The servers advertise no client addresses, and only the proxies of their routes, so no connection can avoid the round trip.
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

// addressOf returns the address at which others reach a port of s. With b.RTT, that is a proxy, which stops with s.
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

// reservePorts returns free ports of the loopback, and holds them until release is called. Release can be called twice.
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

// waitReady waits until a stream can have so many replicas.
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

// newPrefix returns a name that nothing else on a server has.
func newPrefix() string { return "bench-" + strings.ToLower(rand.Text()[:8]) }

// deleteStreams deletes the streams whose names contain prefix.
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
