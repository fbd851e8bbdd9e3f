package backup

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/nats/streamfile"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	chunkBytes = 128 << 10
	// syncedChunkMessages limits the messages in a chunk if the server syncs each of them. A message after a gap in the
	// sequences takes two syncs, and all syncs of a chunk must end within stallTimeout. So each may take 150 ms.
	syncedChunkMessages = 16
	// loadTimeout is how long the server may take to load a stream after its last chunk.
	loadTimeout = 30 * time.Minute
	// stallTimeout is how long the server waits for a chunk before it aborts a restore.
	stallTimeout = 5 * time.Second
)

// upload is one stream of a backup, prepared for sending to the server.
type upload struct {
	savedStream
	messages   streamfile.Entries
	asBlocks   bool
	oldServer  bool // the server is older than 2.15
	undersized bool // it is restored with a lower max_bytes, which setFinalSizes must raise
}

func (u *upload) state() server.StreamState {
	s := server.StreamState{Msgs: u.Messages, Bytes: u.Bytes, FirstSeq: u.FirstSeq, LastSeq: u.LastSeq}
	if u.Messages == 0 && u.LastSeq > 0 {
		s.FirstSeq = u.LastSeq + 1
	}
	return s
}

// writeTo writes the upload's archive. Each flush of w sends a chunk.
func (u *upload) writeTo(w *bufio.Writer, syncsEach bool) error {
	switch {
	case u.asBlocks:
		return writeBlocks(w, u)
	case syncsEach:
		return u.writeSmallChunks(w)
	}
	return streamfile.Write(w, u.state(), u.messages)
}

// writeSmallChunks gives the stream's state a chunk of its own, because creating the stream takes several syncs too.
func (u *upload) writeSmallChunks(w *bufio.Writer) error {
	out, added := streamfile.NewWriter(w), 0
	if err := out.AddState(u.state()); err != nil {
		return err
	}
	err := u.messages(func(e streamfile.Entry) error {
		if added%syncedChunkMessages == 0 {
			if err := cmp.Or(out.Flush(), w.Flush()); err != nil {
				return err
			}
		}
		added++
		return out.Add(e)
	})
	if err != nil {
		return err
	}
	return out.Finish()
}

// send uploads one stream, which must not exist yet, and waits until its replicas have caught up.
func (in *Installation) send(ctx context.Context, u *upload) error {
	subject, err := in.beginRestore(ctx, u)
	if refusal, ok := errors.AsType[*wire.APIError](err); ok && refusal.ErrCode == codeNoPeers && u.Config.Placement != nil {
		in.report("warning: no servers match the placement of %s, so the stream is restored without a placement", u.Name)
		delete(u.Config.fields, "placement")
		subject, err = in.beginRestore(ctx, u)
	}
	if err != nil {
		return err
	}
	out := &chunkWriter{ctx: ctx, in: in, subject: subject, size: int(min(chunkBytes, in.wire.MaxPayload()))}
	buffered := bufio.NewWriterSize(out, out.size)
	if err := u.writeTo(buffered, in.maySyncEachMessage(u)); err != nil {
		return err
	}
	if err := buffered.Flush(); err != nil {
		return err
	}
	if err := in.request(ctx, loadTimeout, subject, nil); err != nil { // an empty chunk is the last
		return err
	}
	return in.awaitReplicas(ctx, u)
}

// beginRestore asks the server to start restoring u, and returns the subject to which the archive's chunks must be
// sent.
func (in *Installation) beginRestore(ctx context.Context, u *upload) (string, error) {
	var answer struct {
		Subject string `json:"deliver_subject"`
	}
	request := map[string]any{"config": u.Config, "state": u.state()}
	err := retry(ctx, func() error { return in.wire.API(ctx, 2*requestTimeout, "STREAM.RESTORE."+u.Name, request, &answer) })
	return answer.Subject, err
}

// request sends data to subject, and waits up to limit for the response. It returns the JetStream API error in the
// response, if there is one. An empty response means success.
func (in *Installation) request(ctx context.Context, limit time.Duration, subject string, data []byte) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	m, err := wire.Permitted(ctx, in.wire, subject, func(ctx context.Context) (*nats.Msg, error) {
		return in.wire.NC.RequestMsgWithContext(ctx, &nats.Msg{Subject: subject, Data: data})
	})
	if err != nil || len(m.Data) == 0 {
		return wire.Translate(err)
	}
	var answer struct {
		Error *wire.APIError `json:"error"`
	}
	if err := json.Unmarshal(m.Data, &answer); err != nil || answer.Error == nil {
		return err
	}
	return answer.Error
}

// chunkWriter sends an archive to the server, and waits for its answer to each chunk.
type chunkWriter struct {
	ctx     context.Context
	in      *Installation
	subject string
	size    int
	begun   bool // the server has confirmed a chunk
}

// Write splits p into chunks and sends them to the server, one at a time.
func (w *chunkWriter) Write(p []byte) (n int, err error) {
	for chunk := range slices.Chunk(p, w.size) {
		if err := w.send(chunk); err != nil {
			return n, err
		}
		n += len(chunk)
	}
	return n, nil
}

// send sends one chunk, and waits for the server's confirmation. It retries the first chunk while there are no
// responders, because in a cluster the subscription to the subject may not have reached the connected server yet.
func (w *chunkWriter) send(chunk []byte) error {
	for began := time.Now(); ; {
		err := w.in.request(w.ctx, retryTimeout, w.subject, chunk)
		if w.begun || !errors.Is(err, nats.ErrNoResponders) || time.Since(began) > stallTimeout {
			w.begun = true
			return err
		}
		if err := sleep(w.ctx, retryDelay); err != nil {
			return err
		}
	}
}

// awaitReplicas waits until the restored stream has reached its last sequence and no replica lags. It returns an error
// if the replicas stop making progress.
func (in *Installation) awaitReplicas(ctx context.Context, u *upload) error {
	for previous, done := uint64(0), false; !done; {
		err := retry(ctx, func() error {
			d, err := in.describe(ctx, u.Name)
			if err != nil {
				return err
			}
			if d.State.LastSeq < u.LastSeq {
				return wire.Explain(wire.ErrUnavailable, "the restored stream ends at message number %d, but its backup ends at message number %d", d.State.LastSeq, u.LastSeq)
			}
			lag := d.lag()
			if done = lag == 0; !done && lag == previous {
				return wire.Explain(wire.ErrUnavailable, "the stream's replicas are not catching up")
			}
			previous = lag
			return nil
		})
		if err != nil {
			return err
		}
		if !done && in.isReportDue() {
			in.report("waiting for the replicas of %s", u.Name)
		}
	}
	return nil
}

// lag returns 0 if all replicas are current. Otherwise it returns a positive number that changes as they catch up.
func (d *streamInfo) lag() (lag uint64) {
	if d.Cluster != nil {
		for _, replica := range d.Cluster.Replicas {
			if !replica.Current || replica.Lag > 0 {
				lag += 1 + replica.Lag
			}
		}
	}
	return lag
}
