package agent

import (
	"bytes"
	"io"
	"math"
	"net"
	"regexp"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/base/memnet"
)

// roundTrip is the time that a request and its answer travel on a distantHost.
const roundTrip = 2 * time.Millisecond

var (
	apiRequest = regexp.MustCompile(`PUB \$JS\.API\.(\S+) (\S+) `)
	answer     = regexp.MustCompile(`MSG (\S+) `)
)

// distantHost is a memoryHost whose NATS server is one roundTrip away. It watches the requests to the JetStream API.
type distantHost struct {
	*memoryHost
	creation time.Duration // how long the server takes to create a stream; it does nothing else meanwhile

	mu          sync.Mutex
	requests    []string             // without $JS.API.
	unanswered  map[string]time.Time // when each request was sent, by reply subject
	mostAtOnce  int
	longestWait time.Duration
}

func (h *distantHost) InProcessConn() (net.Conn, error) {
	server, err := h.memoryHost.InProcessConn()
	if err != nil {
		return nil, err
	}
	client, relay := memnet.Pipe(math.MaxInt)
	go delay(server, relay, h.sent)
	go delay(relay, server, h.answered)
	return client, nil
}

// sent notes the requests in some lines, and returns how long they keep the server busy.
func (h *distantHost) sent(data []byte) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.unanswered == nil {
		h.unanswered = map[string]time.Time{}
	}
	for _, m := range apiRequest.FindAllSubmatch(data, -1) {
		h.requests = append(h.requests, string(m[1]))
		if bytes.HasPrefix(m[1], []byte("STREAM.")) {
			h.unanswered[string(m[2])] = time.Now()
		}
	}
	h.mostAtOnce = max(h.mostAtOnce, len(h.unanswered))
	return h.creation * time.Duration(bytes.Count(data, []byte("PUB $JS.API.STREAM.CREATE.")))
}

// answered notes the answers in some lines.
func (h *distantHost) answered(data []byte) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, m := range answer.FindAllSubmatch(data, -1) {
		if sent, ok := h.unanswered[string(m[1])]; ok {
			h.longestWait = max(h.longestWait, time.Since(sent))
			delete(h.unanswered, string(m[1]))
		}
	}
	return 0
}

// delay copies bytes, which arrive half a roundTrip later, and then wait as long as observe says. observe gets whole lines.
// It closes dst when src ends.
func delay(dst io.WriteCloser, src io.Reader, observe func([]byte) time.Duration) {
	type packet struct {
		data    []byte
		arrival time.Time
		work    time.Duration
	}
	packets := make(chan packet, 1<<14)
	go func() {
		defer dst.Close()
		for p := range packets {
			time.Sleep(max(time.Until(p.arrival), 0) + p.work)
			_, _ = dst.Write(p.data) // the other direction notices a closed connection
		}
	}()
	defer close(packets)
	buffer := make([]byte, 1<<20)
	var unseen []byte // a read can end within a line
	for {
		n, err := src.Read(buffer)
		if err != nil {
			return
		}
		unseen = append(unseen, buffer[:n]...)
		end := bytes.LastIndexByte(unseen, '\n') + 1
		packets <- packet{bytes.Clone(buffer[:n]), time.Now().Add(roundTrip / 2), observe(unseen[:end])}
		unseen = unseen[end:]
	}
}
