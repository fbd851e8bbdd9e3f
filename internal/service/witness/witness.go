// Package witness notices that NATS has lost its store. An empty NATS looks like a first start, so only something outside
// it can tell the two apart. A [Witness] remembers which coordination bucket the agent has served with, in memory and in
// small files.
//
// # Guarantees
//
//   - A missing bucket, or a newer one, is a loss. It is reported until the earlier bucket is back, a backup is restored,
//     or an operator accepts the loss. The next agent goes on reporting it.
//   - An agent that never serves leaves the files as they are.
//   - A file about another server, prefix or bucket is ignored. So is a file that another user can have written, a link,
//     and a file that cannot be read. Credentials are no part of a server's identity.
//
// # Non-guarantees
//
//   - An agent without any of its earlier files, as in a new pod, knows of no loss.
//   - A bucket that was deleted on its own counts as a loss too, although the queues may still have their jobs.
package witness

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/streams"
)

// Witness compares the coordination bucket with the one that the agent has used before. It is safe for concurrent use.
type Witness struct {
	log  hclog.Logger
	loss atomic.Pointer[loss] // nil without one

	// mu orders the calls that may write the files. Loss does not wait for it.
	mu      sync.Mutex
	files   files
	served  record // what the agents knew when one of them last served
	current record // that, with the latest observation
	serves  bool
	logged  bool // the present loss is in this agent's log
}

// record is the content of a file.
type record struct {
	// Place says where the bucket is. It holds no credentials.
	Place  string               `json:"place"`
	Bucket streams.BucketOrigin `json:"bucket"`
	Loss   *loss                `json:"loss,omitempty"`
	// Acceptance is the last one that the agent has seen. It covers no later loss.
	Acceptance string `json:"acceptance,omitempty"`
}

// loss describes the first loss that has not ended.
type loss struct {
	Noticed time.Time            `json:"noticed"`
	Bucket  streams.BucketOrigin `json:"bucket"` // the one that is lost
}

// New returns a witness that knows what the previous agent has seen.
func New(cfg *config.Config, log hclog.Logger) *Witness {
	w := &Witness{log: log}
	w.files, w.served = readFiles(cfg)
	w.current = w.served
	w.loss.Store(w.served.Loss)
	return w
}

// after returns what follows from r if NATS has the bucket found. A new loss counts as noticed at the given time.
func (r record) after(found streams.BucketOrigin, noticed time.Time) record {
	expected := r.Bucket
	if r.Loss != nil {
		expected = r.Loss.Bucket
	}
	exists := !found.Created.IsZero()
	earlier := exists && (found.Is(expected) || found.Created.Before(expected.Created))
	deliberate := found.Restored || found.Acceptance != "" && found.Acceptance != r.Acceptance
	switch {
	case expected.Created.IsZero() || earlier || deliberate:
		r.Loss = nil
	case r.Loss == nil:
		r.Loss = &loss{Noticed: noticed, Bucket: expected}
	}
	if exists {
		r.Bucket = found
	}
	if found.Acceptance != "" {
		r.Acceptance = found.Acceptance
	}
	return r
}

// Observe takes the bucket that NATS has now, which is zero if it has none. It logs a loss. Once the agent serves, it
// updates the files, and blocks until they are synced.
func (w *Witness) Observe(found streams.BucketOrigin) {
	w.mu.Lock()
	defer w.mu.Unlock()
	noticed := time.Now().UTC()
	if w.current.Loss != nil {
		noticed = w.current.Loss.Noticed
	}
	w.current = w.served.after(found, noticed)
	w.keepLocked()
	lost := w.current.Loss != nil
	switch before := w.loss.Swap(w.current.Loss); {
	case lost && !w.logged:
		_, warning := w.Loss()
		w.log.Error("NATS has lost its store", "problem", warning)
	case lost || before == nil:
	case found.Acceptance != "" && !found.Restored && !found.Is(before.Bucket):
		w.log.Info("an operator has accepted the loss of the store")
	default:
		w.log.Info("NATS has its earlier data again")
	}
	w.logged = lost
}

// Serve says that the agent serves from now on, so that the present store may get jobs. It blocks until the files are
// synced.
func (w *Witness) Serve() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.serves = true
	w.keepLocked()
}

func (w *Witness) keepLocked() {
	if w.serves && !w.current.Bucket.Created.IsZero() {
		w.served = w.current
		w.files.write(w.served, w.log)
	}
}

// Loss returns when an agent has noticed a loss, and a warning about it. Both are zero if there is none to report. It
// does not block.
func (w *Witness) Loss() (noticed time.Time, warning string) {
	l := w.loss.Load()
	if l == nil {
		return time.Time{}, ""
	}
	return l.Noticed, fmt.Sprintf("NATS has lost the coordination bucket that this agent used before %s. If it came back with an empty store, "+
		"all earlier jobs are lost too. Check the server's volume and the agent's account, or restore a backup. "+
		`To continue without those jobs, run "fairlead store accept-loss --config FILE"`, l.Noticed.Format(time.RFC3339))
}
