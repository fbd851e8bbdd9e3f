package backup

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/backuphold"
	"github.com/fairlead/fairlead/internal/nats/headers"
	"github.com/fairlead/fairlead/internal/nats/streamfile"
	"github.com/fairlead/fairlead/internal/records/group"
)

// maxMoveTime is the longest that a delayed job's original normally remains after the job was copied into its queue.
// The journal keeps track of the originals that remain longer.
const maxMoveTime = time.Minute

// reconciler turns the raw copies of the streams into the backup's final files.
type reconciler struct {
	folder folder
	all    copiers
	saved  map[*copier]savedStream
}

// reconcile writes the final file of each stream, and returns the streams' manifest entries. It leaves out the messages
// that, according to the copies, were removed during the backup.
func reconcile(ctx context.Context, f folder, all copiers) ([]savedStream, error) {
	r := &reconciler{folder: f, all: all, saved: map[*copier]savedStream{}}
	for _, c := range all {
		if c.role != roleQueue {
			continue
		}
		if err := r.saveQueue(ctx, c); err != nil {
			return nil, fmt.Errorf("queue %s: %w", c.queue, err)
		}
	}
	var list []savedStream
	for _, c := range all {
		if _, done := r.saved[c]; !done {
			if err := r.saveLatest(ctx, c, nil); err != nil {
				return nil, fmt.Errorf("stream %s: %w", c.name, err)
			}
		}
		list = append(list, r.saved[c])
	}
	return list, nil
}

// saveQueue writes the files for a queue's stream, its journal and its delayed jobs, and makes the three consistent
// with each other.
func (r *reconciler) saveQueue(ctx context.Context, queue *copier) error {
	journal := r.all.find(roleJournal, queue.queue)
	audit, err := newJournalAudit(ctx, r.folder, journal, queue)
	if err != nil {
		return err
	}
	entered := map[string]bool{} // delayed jobs that entered the queue recently, by subject and handle
	recent, prefix := queue.Now.Add(-maxMoveTime).UnixNano(), queue.in.names.SubjectPrefix(queue.queue)
	err = r.save(queue, filter(queue.rawEntries(ctx, r.folder), func(e streamfile.Entry) bool {
		if e.Timestamp >= recent && e.HeaderSize > 0 {
			if h, err := nats.DecodeHeadersMsg(e.Headers()); err == nil && h.Get(headers.Delayed) != "" {
				entered[strings.TrimPrefix(e.Name, prefix)+"."+h.Get(headers.Delayed)] = true
			}
		}
		return audit == nil || audit.keep(e)
	}))
	if err == nil && audit != nil {
		err = r.save(journal, audit.records(journal.rawEntries(ctx, r.folder)))
	}
	if delayed := r.all.find(roleDelayed, queue.queue); err == nil && delayed != nil {
		prefix := queue.in.names.DelayPrefix(queue.queue)
		err = r.saveLatest(ctx, delayed, func(subject string) bool {
			job, ok := names.ParseDelayed(strings.TrimPrefix(subject, prefix))
			return ok && entered[job.Class+"."+job.Token+"."+job.Handle]
		})
	}
	return err
}

// saveLatest writes a stream's final backup file, and leaves out the messages that later ones have superseded. It also
// leaves out the subjects for which the callback returns true. The callback can be nil. For the coordination bucket,
// saveLatest leaves out the records that describe running agents and backups.
func (r *reconciler) saveLatest(ctx context.Context, c *copier, gone func(subject string) bool) error {
	if c.role == roleBucket {
		gone = func(subject string) bool {
			key := strings.TrimPrefix(subject, "$KV."+c.in.names.Bucket()+".")
			return group.IsPresence(key) || strings.HasPrefix(key, backuphold.Prefix)
		}
	}
	newest, err := r.newestBySubject(ctx, c)
	if err != nil {
		return err
	}
	return r.save(c, filter(c.rawEntries(ctx, r.folder), func(e streamfile.Entry) bool {
		return e.Sequence >= newest[e.Name] && (gone == nil || !gone(e.Name))
	}))
}

// newestBySubject finds out which copied messages were superseded during the backup. It returns the newest sequence of
// each subject that was written after the first pass of copying began. The result is empty unless the stream keeps only
// the latest message per subject.
//
// A delayed job has one subject while it is scheduled, and another once it is due. Its due message counts as the newest
// on both.
func (r *reconciler) newestBySubject(ctx context.Context, c *copier) (map[string]uint64, error) {
	newest := map[string]uint64{}
	if c.Config.MaxMsgsPerSubject != 1 || c.Config.DiscardNewPerSubject || c.position == c.firstEnd {
		return newest, nil
	}
	prefix := c.in.names.DelayPrefix(c.queue)
	return newest, c.rawEntries(ctx, r.folder)(func(e streamfile.Entry) error {
		if e.Sequence <= c.firstEnd {
			return nil
		}
		newest[e.Name] = e.Sequence
		if job, ok := names.ParseDelayed(strings.TrimPrefix(e.Name, prefix)); ok && c.role == roleDelayed && job.Due {
			job.Due = false
			newest[prefix+job.Subject()] = e.Sequence
		}
		return nil
	})
}

func filter(all streamfile.Entries, keep func(streamfile.Entry) bool) streamfile.Entries {
	return func(visit func(streamfile.Entry) error) error {
		return all(func(e streamfile.Entry) error {
			if !keep(e) {
				return nil
			}
			return visit(e)
		})
	}
}

// save writes messages to the stream's final file, records its manifest entry, and deletes the raw copy.
func (r *reconciler) save(c *copier, messages streamfile.Entries) error {
	s := savedStream{Name: c.name, Config: c.Config, LastSeq: c.position}
	onSubject := map[string]int64{}
	err := r.folder.write(c.name+streamSuffix, func(w io.Writer) error {
		out := streamfile.NewWriter(c.in.sparingStore(r.folder, w))
		err := messages(func(e streamfile.Entry) error {
			if s.Messages++; s.Messages == 1 {
				s.FirstSeq = e.Sequence
			}
			s.Bytes += uint64(recordSize(e))
			s.LastSeq, s.Largest = max(s.LastSeq, e.Sequence), max(s.Largest, int64(len(e.Body)))
			if c.Config.DiscardNewPerSubject {
				onSubject[e.Name]++
				s.maxPerSubject = max(s.maxPerSubject, onSubject[e.Name])
			}
			if c.in.isReportDue() {
				c.in.report("writing %s: %d messages", c.name, s.Messages)
			}
			return out.Add(e)
		})
		if err != nil {
			return err
		}
		return out.Finish()
	})
	if err != nil {
		return err
	}
	s.Config.raiseLimits(&s.contents)
	r.saved[c] = s
	c.in.report("saved %s (messages: %d)", c.name, s.Messages)
	return c.removeRaw(r.folder)
}
