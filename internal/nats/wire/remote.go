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

// A leaf node closes its link when a message on it exceeds max_payload, even if that message is a reply from JetStream.
// STREAM.MSG.GET encodes the message in base64, which makes it a third larger. A direct read adds only a few headers. A
// consumer adds nothing, but is the most expensive way to read. So the agent uses direct reads for a remote stream,
// that is, one outside its own cluster. It switches to consumers when there are signs of messages that leave no room
// for the added headers.
const (
	// directReadOverhead is an upper bound on the bytes that a direct read adds to a message, including the subject.
	directReadOverhead = 4 << 10
	// largeMessageDivisor defines large messages. A remote stream is not read directly if its average message exceeds
	// max_payload divided by this number.
	largeMessageDivisor = 8
	// directDistrustPeriod is how long direct reads of remote streams are avoided after a sign of an oversized reply.
	directDistrustPeriod = 10 * time.Minute
	// localLocationTTL and remoteLocationTTL are how long the location of a local and of a remote stream is cached.
	localLocationTTL  = 10 * time.Minute
	remoteLocationTTL = 5 * time.Second
)

// location says whether a stream is local or remote. A stream is remote if it lies outside the agent's own NATS cluster
// and allows direct reads. So a journal and the coordination bucket always count as local. A location is valid only
// while the agent stays connected to the same server.
type location struct {
	server   string
	expires  time.Time
	remote   bool // it holds users' messages, and may lie behind a leaf node's link
	large    bool // its messages are large on average
	replicas int
	leader   string // the name of the server that leads it
}

// locationCache holds the last known location of each stream.
type locationCache struct {
	mu                  sync.Mutex
	byStream            map[string]location
	distrustDirectUntil time.Time // remote streams are not read directly before this time
}

// cacheLocation derives from a stream's info whether the stream is local or remote, and caches the result.
func (w *Wire) cacheLocation(stream string, info *StreamInfo) {
	nc := w.NC.Current()
	at := location{server: nc.ConnectedServerName(), expires: time.Now().Add(localLocationTTL), replicas: info.Config.Replicas}
	c := info.Cluster
	if c != nil {
		at.leader = c.Leader
	}
	local := c == nil || c.Leader == at.server || c.Name != "" && c.Name == nc.ConnectedClusterName()
	// The journal and the bucket allow no direct reads, and their writers leave room for base64.
	if !local && info.Config.AllowDirect {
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

// locate finds out whether a stream is local or remote, as [location] defines those terms. It asks JetStream if the
// cached answer is stale. It returns an error only if that request times out or is cancelled. It ignores other errors,
// and leaves it to the caller's next read to report them.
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

// Local reports whether a stream is known to be in this agent's own NATS cluster. A stream that does not allow
// JetStream's direct reads (DIRECT.GET), such as a journal, counts as local wherever it is. Local does not block.
func (w *Wire) Local(stream string) bool {
	at := w.cachedLocation(stream)
	return !at.remote && at.server == w.NC.ConnectedServerName()
}

// SawSize tells the Wire the size of a stored message, including its headers. If the size is close to max_payload, a
// direct read (DIRECT.GET) of the message could be too large for a leaf node's link. The Wire then avoids direct reads
// of streams in other clusters for a while; see [Wire.DistrustDirect].
func (w *Wire) SawSize(bytes int) {
	if bytes > directReadOverhead && int64(bytes) > w.MaxPayload()-directReadOverhead {
		w.DistrustDirect()
	}
}

// DistrustDirect makes the Wire avoid direct reads (DIRECT.GET) of streams in other clusters for the next ten minutes,
// and use consumers instead. Call it when a direct read times out. The cause might be an oversized reply that closed a
// leaf node's link, and another direct read would close the link again.
func (w *Wire) DistrustDirect() {
	w.locations.mu.Lock()
	defer w.locations.mu.Unlock()
	w.locations.distrustDirectUntil = time.Now().Add(directDistrustPeriod)
}

// DirectSafe reports whether a direct read of the stream is unlikely to produce a reply that is too large for a leaf
// node's link. It uses only cached information, and does not block.
func (w *Wire) DirectSafe(stream string) bool {
	w.locations.mu.Lock()
	defer w.locations.mu.Unlock()
	at := w.locations.byStream[stream]
	return !at.remote || !at.large && time.Now().After(w.locations.distrustDirectUntil)
}

// readRemote reads one message of a stream that might lie behind a leaf node's link.
//
// It avoids asking the stream's leader, because the leader encodes its reply in base64, which could exceed the link's
// size limit. It asks the leader in only three cases: to confirm that there is no message, to verify a small message
// that came from a replica, or if NATS allows no other way to read.
func (w *Wire) readRemote(ctx context.Context, stream string, l Look, at location) (*Stored, error) {
	ctx, cancel := context.WithTimeout(ctx, AnswerWait+Wait(w.NC.MaxPayload()))
	defer cancel()
	m, err := w.readAnyReplica(ctx, stream, l, at)
	if m == nil || at.replicas == 1 || !w.fitsEncoded(m) {
		return m, err
	}
	// A replica can hold a different message under the same sequence.
	if same, err := w.readAtLeader(ctx, stream, Look{Seq: m.Seq}); err != nil || same != nil && same.Time.Equal(m.Time) {
		return same, err
	}
	return w.readAtLeader(ctx, stream, l)
}

// fitsEncoded reports whether m still fits max_payload when it is encoded in base64, so that it can cross a leaf node's
// link.
func (w *Wire) fitsEncoded(m *Stored) bool {
	return w.MaxPayload() >= int64(base64.StdEncoding.EncodedLen(Size(&nats.Msg{Header: m.Header, Data: m.Data}))+directReadOverhead)
}

// readAnyReplica reads one message of a remote stream from whichever replica answers. It tries a direct read if that is
// safe, then a consumer, and finally the stream's leader.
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

// readDirect reads one message with DIRECT.GET, and ignores a reply from a mirror. It returns nil on any failure, so
// nil does not prove that the message is absent.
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

// popLastValue removes and returns the last value of a header. Use it for headers that the server adds, because the
// server's value comes after any that the publisher set.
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
