// Package witness notices that NATS has lost its store. An empty NATS looks like a first start, so only something outside
// it can tell the two apart. A [Witness] remembers which coordination bucket the agent has used, in memory and in a small
// file.
//
// # Guarantees
//
//   - A missing bucket, or a newer one, is a loss. It is reported for a day, or until an earlier bucket is back or a backup
//     is restored.
//   - A file about another server, prefix or bucket is ignored. So is a file that cannot be read or written.
//
// # Non-guarantees
//
//   - Each loss is reported by one run of an agent. The next run knows only the new bucket.
//   - A bucket that was deleted on its own counts as a loss too, although the queues may still have their jobs.
package witness

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/streams"
)

const (
	// reportTime is how long a loss is reported, like that of single jobs.
	reportTime = 24 * time.Hour
	// fileSuffix is added to the path of the app socket to name the file.
	fileSuffix = ".store"
)

// Witness compares the coordination bucket with the one that the agent has used before. Only one goroutine at a time may
// call Observe. Loss is safe for concurrent use.
type Witness struct {
	log  hclog.Logger
	path string // "" for an embedded server
	seen record
	// missing is true while the reported loss rests only on NATS not finding the bucket.
	missing bool
	noticed atomic.Pointer[time.Time] // nil without a loss
}

// record is the content of the file.
type record struct {
	// Place says where the bucket is. It holds no credentials.
	Place  string               `json:"place"`
	Bucket streams.BucketOrigin `json:"bucket"`
}

// New returns a witness that knows what the previous agent on the same socket has seen.
func New(cfg *config.Config, log hclog.Logger) *Witness {
	w := &Witness{log: log}
	n := cfg.NATS
	if n.Embedded != nil { // the log says whether it has opened or created its store
		return w
	}
	w.path = cfg.Listen.Socket + fileSuffix
	w.seen.Place = fmt.Sprintf("url=%s domain=%s prefix=%s bucket=%s", config.URLs(slices.Sorted(slices.Values(n.URLs))), n.Domain, n.Prefix, cfg.Coordination.Bucket)
	var before record
	if data, err := os.ReadFile(w.path); err == nil && json.Unmarshal(data, &before) == nil && before.Place == w.seen.Place {
		w.seen = before
	}
	return w
}

// Observe takes the bucket that NATS has now, which is zero if it has none. It logs a loss, and updates the file.
func (w *Witness) Observe(found streams.BucketOrigin) {
	known := w.seen.Bucket
	switch {
	case found.Created.IsZero():
		if !known.Created.IsZero() && !w.missing {
			w.missing = true
			w.report()
		}
		return
	case found.Is(known) && !found.Restored && !w.missing:
	case found.Is(known) || found.Restored || known.Created.IsZero() || found.Created.Before(known.Created):
		if w.noticed.Swap(nil) != nil {
			w.log.Info("NATS has its earlier data again")
		}
	case !w.missing:
		w.report()
	}
	w.seen.Bucket, w.missing = found, false
	if !found.Created.Equal(known.Created) {
		w.save()
	}
}

func (w *Witness) report() {
	w.noticed.Store(new(time.Now().UTC()))
	_, warning := w.Loss()
	w.log.Error("NATS has lost its store", "problem", warning)
}

func (w *Witness) save() {
	if w.path == "" {
		return
	}
	data, _ := json.Marshal(w.seen) // a record always has a JSON form
	if err := os.WriteFile(w.path, data, 0o600); err != nil {
		w.log.Debug("the next agent will not notice if NATS loses its store", "error", err)
	}
}

// Loss returns when the agent has noticed a loss, and a warning about it. Both are zero if there is none to report.
func (w *Witness) Loss() (noticed time.Time, warning string) {
	at := w.noticed.Load()
	if at == nil || time.Since(*at) >= reportTime {
		return time.Time{}, ""
	}
	return *at, fmt.Sprintf("NATS has lost the coordination bucket that this agent used before %s. If it came back with an empty store, "+
		"all earlier jobs are lost too. Check the server's volume, or restore a backup", at.Format(time.RFC3339))
}
