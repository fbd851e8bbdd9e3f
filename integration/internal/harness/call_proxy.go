package harness

import (
	"bufio"
	"context"
	"io"
	"maps"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"
)

// A CallProxy stands between agents and a server, and makes one call fail. A call is a message that asks for an answer.
type CallProxy struct {
	URL string

	mu     sync.Mutex
	fault  CallFault
	counts map[string]int // the calls since Arm, by kind
}

// A CallFault says which call fails, and how. With the zero value, none does.
type CallFault struct {
	Kind    string // a key of the counts that Disarm returns
	Number  int    // counts the calls of that kind, from 1
	Further int    // the number of the following calls of that kind that fail too
	Lost    bool   // the call is carried out, but its answer is lost; otherwise it is refused
	Dropped bool   // the call is neither carried out nor answered
}

const (
	unansweredSubject = "proxy.nobody"
	refusingSubject   = "proxy.refuse"
)

// callKind matches the part of a subject that names the operation and its stream, but no tenant, job, consumer or
// random key.
var callKind = regexp.MustCompile(`^\$JS\.API\.[A-Z.]+[_-][^.]*|^[^.]+\.sync\b|^[^.]+(\.[^.]+){0,2}`)

// CallProxy starts a proxy to the server. Agents connect to its URL.
func (s *NATSServer) CallProxy() *CallProxy {
	s.T.Helper()
	nc := s.Connect()
	_, err := nc.Subscribe(refusingSubject, func(m *nats.Msg) {
		_ = m.Respond([]byte(`{"error":{"code":503,"err_code":10008,"description":"JetStream system temporarily unavailable"}}`))
	})
	Equal(s.T, "subscribing", err, nil)
	Equal(s.T, "flushing", nc.Flush(), nil)
	listener, address := listenOnLoopback(s.T)
	s.T.Cleanup(func() { _ = listener.Close() })
	p := &CallProxy{URL: "nats://" + address, counts: map[string]int{}}
	go func() {
		for agent, err := listener.Accept(); err == nil; agent, err = listener.Accept() {
			go p.serve(agent, strings.TrimPrefix(s.URL, "nats://"))
		}
	}()
	return p
}

// Arm sets the fault, and starts to count calls from zero.
func (p *CallProxy) Arm(fault CallFault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault = fault
	clear(p.counts)
}

// Disarm removes the fault, and returns the number of calls of each kind since Arm.
func (p *CallProxy) Disarm() map[string]int {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault = CallFault{}
	return maps.Clone(p.counts)
}

// serve relays one connection until either side closes it.
func (p *CallProxy) serve(agent net.Conn, target string) {
	defer agent.Close()
	server, err := Dial(context.Background(), "tcp", target)
	if err != nil {
		return
	}
	defer server.Close()
	watches := newOpeningWatches()
	go func() {
		watches.relay(agent, server)
		_ = agent.Close()
	}()
	for in := bufio.NewReader(agent); ; {
		line, err := in.ReadString('\n')
		if err != nil {
			return
		}
		line, size := p.rewrite(line)
		frame, err := readFrame(in, line, size)
		if err != nil {
			return
		}
		watches.noteRequest(line)
		if _, err := server.Write(frame); err != nil {
			return
		}
	}
}

// readFrame reads the payload that follows a line of the NATS protocol, and returns both.
func readFrame(in io.Reader, line string, size int) ([]byte, error) {
	frame := append([]byte(line), make([]byte, size)...)
	_, err := io.ReadFull(in, frame[len(line):])
	return frame, err
}

// rewrite applies the fault to a line of the NATS protocol. It also returns how many bytes of payload follow the line.
func (p *CallProxy) rewrite(line string) (string, int) {
	fields := strings.Fields(line) // operation, subject, optional reply subject, and one or two sizes
	fieldsOfACall, publishes := map[string]int{"PUB": 4, "HPUB": 5}[fields[0]]
	if !publishes {
		return line, 0
	}
	if len(fields) == fieldsOfACall {
		fields[1], fields[2] = p.redirect(fields[1], fields[2])
	}
	size, _ := strconv.Atoi(fields[len(fields)-1]) // the server reports a malformed line
	return strings.Join(fields, " ") + "\r\n", size + len("\r\n")
}

// redirect counts a call, and returns its subject and its reply subject. It replaces one of them if the call must fail.
func (p *CallProxy) redirect(subject, reply string) (string, string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	kind := callKind.FindString(subject)
	p.counts[kind]++
	switch {
	case kind != p.fault.Kind || p.counts[kind] < p.fault.Number || p.counts[kind] > p.fault.Number+p.fault.Further:
		return subject, reply
	case p.fault.Dropped:
		return unansweredSubject, unansweredSubject // so not even "no responders" reaches the agent
	case p.fault.Lost:
		return subject, unansweredSubject
	case strings.HasPrefix(subject, "$JS.API.STREAM."):
		return refusingSubject, reply
	}
	return unansweredSubject, reply // the server answers "no responders", as it does while a stream has no leader
}
