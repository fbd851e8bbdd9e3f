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

// A Cluster is three NATS servers on the loopback interface that replicate their streams.
type Cluster struct {
	// NATSServer connects clients to all three servers. It has no process of its own.
	*NATSServer
	Nodes []*Node
}

// A Node is one server of a cluster.
type Node struct {
	*NATSServer
	Name    string
	monitor string // its HTTP address
	routes  []*Link
}

// ClusterSize is the number of servers in a Cluster.
const ClusterSize = 3

// StartCluster starts three servers and waits until they have formed a healthy cluster. Each route between two servers
// passes through its own Link. If too many clusters are running, it first waits for one to end.
func StartCluster(t *testing.T) *Cluster {
	t.Helper()
	return StartClusterOf(t, NATSBinary)
}

// StartClusterOf is like StartCluster, but runs the given nats-server binary.
func StartClusterOf(t *testing.T, binary string) *Cluster {
	t.Helper()
	return startCluster(t, binary, "")
}

// StartClusterWith is like StartCluster, and adds lines to each server's configuration file.
func StartClusterWith(t *testing.T, lines string) *Cluster {
	t.Helper()
	return startCluster(t, NATSBinary, lines)
}

func startCluster(t *testing.T, binary, lines string) *Cluster {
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
		// The server advertises an unreachable address, so that the others can reach it only through their links.
		text := fmt.Sprintf("server_name: %s\nhttp: \"127.0.0.1:%d\"\ncluster: {name: test, listen: \"127.0.0.1:%d\", advertise: \"127.0.0.1:1\", routes: [%s]}\n",
			n.Name, monitor, ports[i], strings.Join(routes, ", "))
		text += fmt.Sprintf("server_tags: [%s]\n%s\n", n.Name, lines) // a test can place a stream by the tag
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

// Cut partitions the server from the other servers, in both directions. If silently is true, traffic just stops.
// Otherwise the connections break and new ones are refused. Connections from agents are not affected.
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

// Heal ends the partition that Cut began.
func (n *Node) Heal() {
	for _, l := range n.routes {
		l.Change(LinkState{})
	}
}

// Relaunch starts a server that was killed, and waits until it answers JetStream requests.
func (n *Node) Relaunch() {
	n.T.Helper()
	n.Launch()
	n.AwaitJetStream()
}

// healthy reports whether the server is up to date with all of its streams and consumers.
func (n *Node) healthy() bool {
	client := http.Client{Timeout: time.Second}
	answer, err := client.Get(n.monitor + "/healthz")
	if err != nil {
		return false
	}
	_ = answer.Body.Close()
	return answer.StatusCode == http.StatusOK
}

// AwaitHealthy waits until all servers are running and up to date.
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

// named returns the server with the given name, or fails the test.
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

// Leader waits until the stream has a leader, and returns that server.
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

// MetaLeader waits for the cluster's meta leader, the server that places streams and consumers, and returns it.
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
