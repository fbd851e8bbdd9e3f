package wire

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
)

// A leaf node closes its link when a message on it exceeds max_payload, and JetStream's own answers are no exception.
// STREAM.MSG.GET encodes a message in base64, a third larger. A direct read adds a few headers. Only a consumer adds nothing, and it
// costs the most. So a stream outside this agent's cluster is read directly, and through consumers when there are signs of messages
// that leave no room for those headers.
const (
	// directReadOverhead is more than a direct read adds to a message, subject included, in bytes.
	directReadOverhead = 4 << 10
	// largeMessageDivisor: messages that average more than one such part of max_payload are a sign.
	largeMessageDivisor = 8
	// directDistrustPeriod is how long a sign counts.
	directDistrustPeriod = 10 * time.Minute
	// localLocationTTL and remoteLocationTTL are how long a stream's description is relied on.
	localLocationTTL  = 10 * time.Minute
	remoteLocationTTL = 5 * time.Second
)

// location says where a stream is, as seen from one server.
type location struct {
	server   string
	expires  time.Time
	remote   bool // it holds users' messages, and the way to it may cross a leaf node's link
	large    bool // its messages are, on average
	replicas int
	leader   string // the name of the server that leads it
}

type locationCache struct {
	mu                  sync.Mutex
	byStream            map[string]location
	distrustDirectUntil time.Time // until when remote streams are not read directly
}

// cacheLocation learns from a stream's description.
func (w *Wire) cacheLocation(stream string, info *StreamInfo) {
	nc := w.NC.Current()
	at := location{server: nc.ConnectedServerName(), expires: time.Now().Add(localLocationTTL), replicas: info.Config.Replicas}
	c := info.Cluster
	if c != nil {
		at.leader = c.Leader
	}
	local := c == nil || c.Leader == at.server || c.Name != "" && c.Name == nc.ConnectedClusterName()
	if !local && info.Config.AllowDirect { // the journal and the bucket do not, and their writers leave room for base64
		at.remote, at.expires = true, time.Now().Add(remoteLocationTTL)
		at.large = info.State.Bytes/max(info.State.Messages, 1) > uint64(w.MaxPayload()/largeMessageDivisor)
	}
	w.locations.mu.Lock()
	defer w.locations.mu.Unlock()
	if w.locations.byStream == nil {
		w.locations.byStream = map[string]location{}
	}
	w.locations.byStream[stream] = at
}

func (w *Wire) cachedLocation(stream string) location {
	w.locations.mu.Lock()
	defer w.locations.mu.Unlock()
	return w.locations.byStream[stream]
}

// locate returns where a stream is. It fails only on silence: a refusal is left for the read to report.
func (w *Wire) locate(ctx context.Context, stream string) (location, error) {
	if at := w.cachedLocation(stream); at.server == w.NC.ConnectedServerName() && time.Now().Before(at.expires) {
		return at, nil
	}
	ctx, cancel := context.WithTimeout(ctx, AnswerWait)
	defer cancel()
	if _, err := w.Info(ctx, stream, "", 0); err != nil && ctx.Err() != nil {
		return location{}, err
	}
	return w.cachedLocation(stream), nil
}

// Local reports whether a stream is known to be in this agent's own cluster. It does not block.
func (w *Wire) Local(stream string) bool {
	at := w.cachedLocation(stream)
	return !at.remote && at.server == w.NC.ConnectedServerName()
}

// SawSize tells the wire of a stored message of so many bytes, headers included.
func (w *Wire) SawSize(bytes int) {
	if bytes > directReadOverhead && int64(bytes) > w.MaxPayload()-directReadOverhead {
		w.DistrustDirect()
	}
}

// DistrustDirect has remote streams read through consumers for a while. Call it when a direct read stays unanswered: its answer
// may have closed the link, and would do so again.
func (w *Wire) DistrustDirect() {
	w.locations.mu.Lock()
	defer w.locations.mu.Unlock()
	w.locations.distrustDirectUntil = time.Now().Add(directDistrustPeriod)
}

// DirectSafe reports whether a stream may be read directly, as far as is known. It does not block.
func (w *Wire) DirectSafe(stream string) bool {
	w.locations.mu.Lock()
	defer w.locations.mu.Unlock()
	at := w.locations.byStream[stream]
	return !at.remote || !at.large && time.Now().After(w.locations.distrustDirectUntil)
}

// readRemote reads one message of a remote stream. It asks the stream's leader only to confirm that there is none, to confirm a replica's
// message that is small enough for that, or when NATS allows no other way.
func (w *Wire) readRemote(ctx context.Context, stream string, l Look, at location) (*Stored, error) {
	ctx, cancel := context.WithTimeout(ctx, AnswerWait+Wait(w.NC.MaxPayload()))
	defer cancel()
	m, err := w.readAnyReplica(ctx, stream, l, at)
	if m == nil || at.replicas == 1 || !w.fitsEncoded(m) {
		return m, err
	}
	// A replica can hold another message under the same sequence.
	if same, err := w.readAtLeader(ctx, stream, Look{Seq: m.Seq}); err != nil || same != nil && same.Time.Equal(m.Time) {
		return same, err
	}
	return w.readAtLeader(ctx, stream, l)
}

// fitsEncoded reports whether a message crosses a leaf node's link in base64.
func (w *Wire) fitsEncoded(m *Stored) bool {
	return w.MaxPayload() >= int64(base64.StdEncoding.EncodedLen(Size(&nats.Msg{Header: m.Header, Data: m.Data}))+directReadOverhead)
}

// readAnyReplica reads one message of a remote stream from whichever replica answers.
func (w *Wire) readAnyReplica(ctx context.Context, stream string, l Look, at location) (*Stored, error) {
	direct := w.DirectSafe(stream)
	if direct {
		if m := w.readDirect(ctx, stream, l); m != nil {
			return m, nil
		}
	}
	list, err := w.Consume(ctx, stream, l, 1, 0)
	refused := errors.As(err, new(*APIError)) || errors.As(err, new(*NotPermittedError))
	switch {
	case len(list) > 0:
		return list[0], nil
	case err == nil && at.replicas == 1, err != nil && !refused:
		return nil, err
	case refused && !direct:
		if m := w.readDirect(ctx, stream, l); m != nil {
			return m, nil
		}
	}
	return w.readAtLeader(ctx, stream, l)
}

// readDirect returns a message if a replica of the stream itself, not a mirror, answers with one. nil proves nothing.
func (w *Wire) readDirect(ctx context.Context, stream string, l Look) *Stored {
	limited, cancel := context.WithTimeout(ctx, Wait(w.NC.MaxPayload()))
	defer cancel()
	body, _ := json.Marshal(l) // cannot fail: a number, strings and a time
	ask := &nats.Msg{Subject: "$JS.API.DIRECT.GET." + stream, Data: body}
	m, err := Permitted(limited, w, ask.Subject, func(ctx context.Context) (*nats.Msg, error) { return w.NC.RequestMsgWithContext(ctx, ask) })
	if errors.Is(err, context.DeadlineExceeded) {
		w.DistrustDirect()
	}
	if err != nil || popLastValue(m.Header, "Nats-Stream") != stream {
		return nil
	}
	s := &Stored{Subject: popLastValue(m.Header, "Nats-Subject"), Header: m.Header, Data: m.Data}
	s.Seq, _ = strconv.ParseUint(popLastValue(m.Header, "Nats-Sequence"), 10, 64)
	s.Time, _ = time.Parse(time.RFC3339Nano, popLastValue(m.Header, "Nats-Time-Stamp"))
	return s
}

// popLastValue removes and returns the value that the server has added behind the publisher's.
func popLastValue(h nats.Header, name string) string {
	values := h[name]
	switch len(values) {
	case 0:
		return ""
	case 1:
		delete(h, name)
	default:
		h[name] = values[:len(values)-1]
	}
	return values[len(values)-1]
}
