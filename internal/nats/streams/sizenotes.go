package streams

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/internal/nats/rights"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// dropNoticeTime is how long the status says that a lowered size has dropped messages.
const dropNoticeTime = 10 * time.Minute

// sizeProblem is the reason for a warning about a stream's size.
type sizeProblem int

const (
	sizeFine         sizeProblem = iota
	sizeRefused                  // NATS cannot reserve the configured size
	sizePostponed                // the stream is too full for the configured size
	sizeNotSetUp                 // this agent may not apply the configured size
	sizeExceeded                 // the stream holds more than its size
	sizeUnconfigured             // the stream has a size that the configuration does not give
	sizeDropped                  // a lowered size has dropped messages
	updateRefused                // NATS refuses to change the stream, even with its old size
)

// sizeNote is a warning about one stream's size.
type sizeNote struct {
	problem sizeProblem
	text    string
	unused  string    // follows text; see Streams.describeUnused
	limit   int64     // the stream's size at that time
	until   time.Time // the warning stays at least until then
	seen    time.Time // when the stream was last looked at
}

// sizeNotes holds the current warnings by stream name. It is safe for concurrent use. The zero value is empty.
type sizeNotes struct {
	mu    sync.Mutex
	notes map[string]sizeNote
}

// set replaces a stream's warning, and reports whether the problem is new. The zero note removes the warning.
func (n *sizeNotes) set(stream string, note sizeNote) (isNew bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	old := n.notes[stream]
	if note.problem == sizeFine {
		if time.Now().After(old.until) {
			delete(n.notes, stream)
		}
		return false
	}
	if n.notes == nil {
		n.notes = map[string]sizeNote{}
	}
	note.seen = time.Now()
	n.notes[stream] = note
	return note.problem != old.problem || note.problem == sizeDropped
}

// of returns a stream's warning, or the zero note.
func (n *sizeNotes) of(stream string) sizeNote {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.notes[stream]
}

// oldest returns up to limit streams that have a warning and were not looked at for longest. It marks them as seen.
func (n *sizeNotes) oldest(limit int) map[string]bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	streams := slices.SortedFunc(maps.Keys(n.notes), func(a, b string) int {
		return cmp.Or(n.notes[a].seen.Compare(n.notes[b].seen), cmp.Compare(a, b))
	})
	due := map[string]bool{}
	for _, stream := range streams[:min(limit, len(streams))] {
		note := n.notes[stream]
		note.seen = time.Now()
		n.notes[stream], due[stream] = note, true
	}
	return due
}

// texts returns the warnings that match, sorted.
func (n *sizeNotes) texts(match func(stream string, problem sizeProblem) bool) (texts []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for stream, note := range n.notes {
		if match(stream, note.problem) {
			texts = append(texts, note.text+note.unused)
		}
	}
	slices.Sort(texts)
	return texts
}

// refusals returns an error for each size that NATS could not reserve, and for each update that it has refused.
func (n *sizeNotes) refusals() error {
	var errs []error
	for _, text := range n.texts(func(_ string, problem sizeProblem) bool { return problem == sizeRefused }) {
		errs = append(errs, fmt.Errorf("a size %w: %s", ErrNotChanged, text))
	}
	for _, text := range n.texts(func(_ string, problem sizeProblem) bool { return problem == updateRefused }) {
		errs = append(errs, fmt.Errorf("a stream %w: %s", ErrNotChanged, text))
	}
	return errors.Join(errs...)
}

// SizeWarnings returns the warnings about the sizes of a queue's streams, or of all streams if queue is "". It sends no
// request.
func (s *Streams) SizeWarnings(queue string) []string {
	return s.sizeNotes.texts(func(stream string, _ sizeProblem) bool {
		_, owner, _ := rights.KindOf(s.names, stream)
		return queue == "" || owner == queue
	})
}

// noteSize sets or clears the warning about a stream's size. refusal is the error with which NATS has just refused the
// configured size, or nil.
func (s *Streams) noteSize(ctx context.Context, p plan, info *jetstream.StreamInfo, refusal error) {
	want, _ := p.desiredConfig(info.Config)
	limit, used, setting := info.Config.MaxBytes, int64(info.State.Bytes), p.size.setting
	keeps := fmt.Sprintf("stream %s keeps its old size (%s) instead of %s (%s)", p.name, formatLimit(limit), setting, formatLimit(want.MaxBytes))
	note := sizeNote{limit: limit}
	switch {
	case refusal != nil:
		note.problem = sizeRefused
		note.text = fmt.Sprintf("%s, which NATS cannot reserve (%v): lower %s or other sizes, or raise the storage limit in NATS", keeps, refusal, setting)
		if hasRefused(info.Config, want.MaxBytes) {
			note.text += ", and then run fairlead setup"
		}
		note.unused = s.unusedFor(ctx, p.name, sizeRefused)
	case p.mustPostpone(info, want.MaxBytes) && wire.FromReplica(info.Cluster):
		note.problem, note.text = sizePostponed, keeps+", because it has no leader that could say how much it holds"
	case p.mustPostpone(info, want.MaxBytes):
		note.problem = sizePostponed
		note.text = fmt.Sprintf("%s, because it holds %s. The new size can apply once the contents take at most half of it: raise the setting, or %s",
			keeps, formatLimit(used), s.shrinkAdvice(p.name))
	case want.MaxBytes != limit:
		note.problem, note.text = sizeNotSetUp, keeps+": run fairlead setup"
	case limit > 0 && used > limit:
		note.problem = sizeExceeded
		note.text = fmt.Sprintf("stream %s holds %s, which is more than %s (%s), so it is full: raise the setting, or %s",
			p.name, formatLimit(used), setting, formatLimit(limit), s.shrinkAdvice(p.name))
	case p.size.configured == 0 && !p.shared && hasChosenSize(info.Config):
		note.problem = sizeUnconfigured
		note.text = fmt.Sprintf("stream %s is limited to %s, although %s is not set: add the setting, or remove the limit with nats stream edit %[1]s --max-bytes=-1",
			p.name, formatLimit(limit), setting)
	}
	s.recordSizeNote(p.name, note)
}

// noteRefusedUpdate warns that a stream keeps all its old settings, because NATS has refused the update with err.
func (s *Streams) noteRefusedUpdate(ctx context.Context, p plan, err error) {
	note := sizeNote{problem: updateRefused, text: fmt.Sprintf("stream %s keeps its old settings, because NATS refuses to change them (%v)", p.name, err)}
	if lacksRoom(err) {
		note.text += ". The streams' sizes add up to more than NATS may store: raise max_file_store of the server, or the account's limit"
		note.unused = s.unusedFor(ctx, p.name, updateRefused)
	}
	s.recordSizeNote(p.name, note)
}

// unusedFor describes the unused streams for a stream's warning. It lists the streams only when the problem is new,
// because a warning is refreshed every few seconds, and can stay for months.
func (s *Streams) unusedFor(ctx context.Context, stream string, problem sizeProblem) string {
	if old := s.sizeNotes.of(stream); old.problem == problem {
		return old.unused
	}
	return s.describeUnused(ctx)
}

// noteDropped warns if an update has lowered a stream's size below its contents, so that JetStream dropped messages.
func (s *Streams) noteDropped(p plan, before, after *jetstream.StreamInfo) {
	limit, used := after.Config.MaxBytes, int64(before.State.Bytes)
	if p.shrink != shrinkByDropping || limit <= 0 || used <= limit {
		return
	}
	s.recordSizeNote(p.name, sizeNote{problem: sizeDropped, limit: limit, until: time.Now().Add(dropNoticeTime), text: fmt.Sprintf(
		"%s was lowered to %s while stream %s held %s, so its oldest entries were dropped", p.size.setting, formatLimit(limit), p.name, formatLimit(used))})
}

func (s *Streams) recordSizeNote(stream string, note sizeNote) {
	if s.sizeNotes.set(stream, note) {
		s.log.Warn("a stream's size needs attention", "stream", stream, "problem", note.text+note.unused)
	}
}

// shrinkAdvice says how an operator can reduce the contents of a stream.
func (s *Streams) shrinkAdvice(stream string) string {
	switch kind, queue, ok := rights.KindOf(s.names, stream); {
	case !ok:
		return "wait until the stream has shrunk"
	case kind == rights.KindHistory:
		return "lower history.max_age or history.max_jobs"
	case kind == rights.KindDeadLetters:
		return "delete dead letters with fairlead dead purge " + queue
	case kind == rights.KindSchedules:
		return "delete schedules"
	}
	return "wait until jobs have ended"
}
