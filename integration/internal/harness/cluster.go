package harness

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// A Cluster is three servers on loopback that replicate what they store.
type Cluster struct {
	*NATSServer // a client's view of all of them; it has no process of its own
	Nodes       []*Node
}

// A Node is one server of a cluster.
type Node struct {
	*NATSServer
	Name    string
	monitor string // its HTTP address
	routes  []*Link
}

const ClusterSize = 3

// StartCluster runs three servers and waits until they have found each other. Each reaches each other one by a network of
// its own.
func StartCluster(t *testing.T) *Cluster {
	t.Helper()
	return StartClusterOf(t, NATSBinary)
}

// StartClusterOf is startCluster with a binary of nats-server.
func StartClusterOf(t *testing.T, binary string) *Cluster {
	t.Helper()
	clusterSlots.hold(t) // released after the servers have been cleaned up
	var urls []string
	ports := make([]int, ClusterSize)
	for i := range ports {
		ports[i] = FreePort(t)
	}
	c := &Cluster{NATSServer: &NATSServer{T: t}}
	for i := range ClusterSize {
		n := &Node{Name: fmt.Sprintf("n%d", i+1)}
		c.Nodes = append(c.Nodes, n)
	}
	for i, n := range c.Nodes {
		var routes []string
		for j, other := range c.Nodes {
			if i != j {
				l := NewLink(t, fmt.Sprintf("127.0.0.1:%d", ports[j]))
				routes = append(routes, l.URL)
				n.routes, other.routes = append(n.routes, l), append(other.routes, l)
			}
		}
		monitor := FreePort(t)
		n.monitor = fmt.Sprintf("http://127.0.0.1:%d", monitor)
		file := filepath.Join(TempDir(t), "nats.conf")
		// What it tells others of its own address leads nowhere: they are to use their network to it.
		text := fmt.Sprintf("server_name: %s\nhttp: \"127.0.0.1:%d\"\ncluster: {name: test, listen: \"127.0.0.1:%d\", advertise: \"127.0.0.1:1\", routes: [%s]}\n",
			n.Name, monitor, ports[i], strings.Join(routes, ", "))
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		n.NATSServer = &NATSServer{T: t, Port: FreePort(t), Dir: TempDir(t), Flags: []string{"-c", file}, Binary: binary}
		n.URL = fmt.Sprintf("nats://127.0.0.1:%d", n.Port)
		urls = append(urls, n.URL)
		n.Launch()
	}
	c.URL = strings.Join(urls, ",")
	for _, n := range c.Nodes {
		n.AwaitJetStream()
	}
	c.AwaitHealthy()
	return c
}

// Cut keeps a server from hearing the others, and them from hearing it. Silently, or so that both sides see that connections
// break. What agents have to it is not touched.
func (n *Node) Cut(silently bool) {
	LogFault(n.T, "partition", "nats-server "+n.Name)
	for _, l := range n.routes {
		if silently {
			l.Change(LinkState{ToServer: true, ToAgent: true})
		} else {
			l.Change(LinkState{Refused: true})
			l.BreakAll()
		}
	}
}

// Heal ends a cut.
func (n *Node) Heal() {
	for _, l := range n.routes {
		l.Change(LinkState{})
	}
}

// Relaunch starts a node that was killed, and waits until it has caught up.
func (n *Node) Relaunch() {
	n.T.Helper()
	n.Launch()
	n.AwaitJetStream()
}

// healthy asks a node whether it is current with all streams and consumers that it has a part in.
func (n *Node) healthy() bool {
	client := http.Client{Timeout: time.Second}
	answer, err := client.Get(n.monitor + "/healthz")
	if err != nil {
		return false
	}
	_ = answer.Body.Close()
	return answer.StatusCode == http.StatusOK
}

// AwaitHealthy waits until all nodes run and are current.
func (c *Cluster) AwaitHealthy() {
	c.T.Helper()
	Eventually(c.T, "all servers of the cluster are current", 4*Timeout, func() bool {
		for _, n := range c.Nodes {
			if !n.healthy() {
				time.Sleep(100 * time.Millisecond) // the servers log each question that they answer with no
				return false
			}
		}
		return true
	})
}

// named finds a node.
func (c *Cluster) named(name string) *Node {
	c.T.Helper()
	for _, n := range c.Nodes {
		if n.Name == name {
			return n
		}
	}
	c.T.Fatalf("the cluster has no server %q", name)
	return nil
}

// Leader is the server that leads a stream.
func (c *Cluster) Leader(stream string) *Node {
	c.T.Helper()
	js, err := jetstream.New(c.Connect())
	if err != nil {
		c.T.Fatal(err)
	}
	var name string
	Eventually(c.T, stream+" has a leader", Timeout, func() bool {
		s, err := js.Stream(c.T.Context(), stream)
		if err != nil || s.CachedInfo().Cluster == nil {
			return false
		}
		name = s.CachedInfo().Cluster.Leader
		return name != ""
	})
	return c.named(name)
}

// MetaLeader is the server that decides where streams and consumers live.
func (c *Cluster) MetaLeader() *Node {
	c.T.Helper()
	var name string
	client := http.Client{Timeout: time.Second}
	Eventually(c.T, "the cluster has a leader", Timeout, func() bool {
		for _, n := range c.Nodes {
			answer, err := client.Get(n.monitor + "/jsz")
			if err != nil {
				continue
			}
			var z struct {
				Meta struct {
					Leader string `json:"leader"`
				} `json:"meta_cluster"`
			}
			err = json.NewDecoder(answer.Body).Decode(&z)
			_ = answer.Body.Close()
			if err == nil && z.Meta.Leader != "" {
				name = z.Meta.Leader
				return true
			}
		}
		return false
	})
	return c.named(name)
}
