package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/nats/streamfile"
	"github.com/fairlead/fairlead/internal/nats/streams"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

const (
	// archiveLevel is the API level of nats-server 2.15, the first to restore archives of messages.
	archiveLevel = 5
	// memorySkip limits how many sequences a restored in-memory stream skips, because the server keeps a record of
	// each.
	memorySkip = 10_000_000
	// restoredKey is the stream metadata key that marks a restored stream. Its value is the backup's id and the
	// stream's last sequence at the restore.
	restoredKey = streams.RestoredKey
	// catchUpWait is how long a replica may take to ask for the messages of a restored stream. It usually takes milliseconds.
	// But its first request can come before the stream's leader listens, and it repeats that request after five seconds.
	catchUpWait = 7 * time.Second
	// storeWait is how long a replica may take to store the last messages that the stream's leader has sent.
	storeWait = 2 * time.Second
)

// Restore replaces the installation's streams with those in the backup b. Streams that are not in the backup stay
// unchanged. Restore changes nothing in these cases:
//
//   - An agent is running.
//   - NATS is known to refuse the streams, or they do not fit on the disk of an embedded server.
//   - An existing stream holds jobs, and the replace argument is false.
//
// With an embedded server, the caller must stop that server afterwards, and then call [Installation.SyncStore].
func (in *Installation) Restore(ctx context.Context, b *Verified, replace bool) (Summary, error) {
	uploads, obsolete, err := in.prepare(ctx, b, replace)
	if err != nil {
		return Summary{}, fmt.Errorf("%w; nothing was changed", err)
	}
	if err := in.overwrite(ctx, uploads, obsolete); err != nil {
		return Summary{}, fmt.Errorf("%w; the restore is incomplete, so run it again before you start agents", err)
	}
	if in.config.NATS.Embedded == nil && slices.ContainsFunc(uploads, func(u *upload) bool { return u.asBlocks }) {
		in.report("note: this server has not synced the restored files. Run sync on its host, or keep the backup until the system has written them")
	}
	if len(b.Inexact) > 0 {
		in.report("warning: this backup %s", b.inexactWarning())
	}
	summary := Summary{Began: b.Began, Streams: len(uploads)}
	for _, u := range uploads {
		summary.Messages += u.Messages
	}
	return summary, nil
}

// prepare runs all checks for a restore, without changing anything. It returns the streams to upload, and the names of
// the streams to delete first.
func (in *Installation) prepare(ctx context.Context, b *Verified, replace bool) (uploads []*upload, obsolete []string, err error) {
	if b.Prefix != in.config.NATS.Prefix || b.Bucket != in.names.Bucket() {
		return nil, nil, fmt.Errorf("the backup in %s has nats.prefix %s and coordination.bucket %s, but the configuration has nats.prefix %s and coordination.bucket %s",
			b.folder, b.Prefix, b.Bucket, in.config.NATS.Prefix, in.names.Bucket())
	}
	existing, err := in.listStreams(ctx)
	if err != nil {
		return nil, nil, err
	}
	if n := len(existing); n > 0 && existing[n-1].role == roleBucket {
		if err := in.checkNoAgents(ctx, existing[n-1]); err != nil {
			return nil, nil, err
		}
	}
	if uploads, err = in.planUploads(ctx, b, existing); err != nil {
		return nil, nil, err
	}
	interrupted := b.wasInterrupted(existing)
	var keptSizes uint64
	existing = slices.DeleteFunc(existing, func(s stream) bool {
		stays := s.role != roleBucket && !slices.ContainsFunc(uploads, func(u *upload) bool { return u.Name == s.name })
		if stays {
			in.report("warning: %s is not restored, and stays as it is", s.name)
			keptSizes += uint64(max(s.Config.MaxBytes, 0))
		}
		return stays
	})
	if held := b.streamsWithJobs(existing, interrupted); len(held) > 0 && !replace {
		return nil, nil, fmt.Errorf("the restore would overwrite streams that hold jobs or their results (%s): use --replace to delete that data", strings.Join(held, ", "))
	}
	if interrupted || replace {
		// A cluster keeps the name of a stream whose restore has failed, although it answers that there is no such stream.
		for _, u := range uploads {
			if !slices.ContainsFunc(existing, func(s stream) bool { return s.name == u.Name }) {
				obsolete = append(obsolete, u.Name)
			}
		}
	}
	for _, s := range existing {
		obsolete = append(obsolete, s.name)
	}
	if err := in.checkRights(ctx, uploads); err != nil {
		return nil, nil, err
	}
	if err := in.adaptSettings(ctx, b, uploads, existing); err != nil {
		return nil, nil, in.blameShortDisk(err)
	}
	return uploads, obsolete, in.checkDisk(b, uploads, existing, keptSizes)
}

// planUploads decides which of the backup's streams are restored, in which format, and at which sequence each
// continues.
func (in *Installation) planUploads(ctx context.Context, b *Verified, existing []stream) (uploads []*upload, err error) {
	var account jetstream.AccountInfo
	if err := retry(ctx, func() error { return in.wire.API(ctx, requestTimeout, "INFO", struct{}{}, &account) }); err != nil {
		return nil, err
	}
	for _, s := range b.Streams {
		u := &upload{savedStream: s, messages: b.folder.entries(ctx, s.Name+streamSuffix)}
		// Block files are also needed if a message exceeds the server's max_payload, because the archive format refuses
		// it. A header that the server added itself can make a message that large.
		u.oldServer = account.API.Level < archiveLevel
		u.asBlocks = u.oldServer || s.Largest > in.wire.MaxPayload()
		r, queue := in.classify(s.Name)
		u.Config.Storage = in.storageOf(queue, s.Config.Storage)
		if u.Config.Storage == jetstream.MemoryStorage && s.Config.Storage != jetstream.MemoryStorage && !u.canMoveIntoMemory() {
			return nil, fmt.Errorf("stream %s was stored in files, and this server cannot restore its messages into memory: set storage.type: file for queue %s", s.Name, queue)
		}
		if u.asBlocks && u.Config.Storage == jetstream.MemoryStorage {
			in.report("warning: this server cannot restore %s into memory, so its %d messages are left out", s.Name, s.Messages)
			continue
		}
		next := uint64(time.Now().UnixMicro())
		if i := slices.IndexFunc(existing, func(e stream) bool { return e.name == s.Name }); i >= 0 {
			next = max(next, existing[i].State.LastSeq+1)
		}
		u.continueAt(next, r)
		if most := consumerLimit(account); most > 0 && s.Config.MaxConsumers > most { // the account would refuse the stream
			u.Config.set("max_consumers", -1)
		}
		uploads = append(uploads, u)
	}
	return uploads, nil
}

// consumerLimit returns the lowest consumer limit of the account and its tiers, or 0 if there is no limit.
func consumerLimit(account jetstream.AccountInfo) int {
	most := max(account.Limits.MaxConsumers, 0)
	for _, tier := range account.Tiers { // order does not matter: it is a minimum
		if limit := tier.Limits.MaxConsumers; limit > 0 && (most == 0 || limit < most) {
			most = limit
		}
	}
	return most
}

// continueAt makes the restored stream skip ahead to the given sequence, if a stream with the role r needs that.
// Sequences that were assigned after the backup must not be reused, because clients might still hold them in publish
// receipts or as record revisions. An in-memory stream that has messages skips at most memorySkip sequences.
func (u *upload) continueAt(next uint64, r role) {
	if next <= u.LastSeq+1 {
		return
	}
	switch skip := next - u.LastSeq - 1; r {
	case roleBucket: // its records stay for years, so renumber them instead of leaving a gap
		messages := u.messages
		u.messages = func(visit func(streamfile.Entry) error) error {
			return messages(func(e streamfile.Entry) error {
				e.Sequence += skip
				return visit(e)
			})
		}
		u.FirstSeq, u.LastSeq = u.FirstSeq+skip, u.LastSeq+skip
	case roleQueue, roleSchedules, roleOther:
		if u.Config.Storage == jetstream.MemoryStorage && u.Messages > 0 {
			skip = min(skip, memorySkip)
		}
		u.LastSeq += skip
	}
}

// canMoveIntoMemory reports whether the upload can be restored as an in-memory stream. Such a stream cannot load block
// files, and uses memory for every gap between its messages.
func (u *upload) canMoveIntoMemory() bool {
	return u.Messages == 0 || !u.asBlocks && u.LastSeq-u.FirstSeq+1-u.Messages <= memorySkip
}

// storageOf returns the storage type that the configuration sets for the named queue. If the queue is not configured,
// it returns the given type from the backup.
func (in *Installation) storageOf(queue string, saved jetstream.StorageType) jetstream.StorageType {
	i := slices.IndexFunc(in.config.Queues, func(q config.Queue) bool { return q.Name == queue })
	switch {
	case i < 0:
		return saved
	case in.config.Queues[i].Storage.Type == "memory":
		return jetstream.MemoryStorage
	}
	return jetstream.FileStorage
}

func (b *Verified) id() string { return b.Began.Format(time.RFC3339Nano) }

// restoredEnd returns the last sequence that s had when it was restored from this backup. ok is false if s was not
// restored from this backup.
func (b *Verified) restoredEnd(s stream) (last uint64, ok bool) {
	_, err := fmt.Sscanf(s.Config.Metadata[restoredKey], b.id()+" %d", &last)
	return last, err == nil
}

// wasInterrupted reports whether an earlier restore might have been interrupted. The sign is a coordination bucket that
// is missing or only partly restored. If so, no agent has led a queue since that restore began.
func (b *Verified) wasInterrupted(existing []stream) bool {
	return !slices.ContainsFunc(existing, func(s stream) bool {
		last, restored := b.restoredEnd(s)
		return s.role == roleBucket && (!restored || s.State.LastSeq >= last)
	})
}

// streamsWithJobs returns the names of the existing streams whose messages a restore might destroy, because the backup
// might lack them. It ignores the coordination bucket and the journals. It also ignores streams that are left over from
// an interrupted restore of this backup.
func (b *Verified) streamsWithJobs(existing []stream, interrupted bool) (held []string) {
	for _, s := range existing {
		last, restored := b.restoredEnd(s)
		grows := s.Config.AllowMsgSchedules || len(s.Config.Sources) > 0 // the server itself adds messages to such a stream
		left := interrupted && restored && (s.State.LastSeq <= last || grows)
		if s.State.Messages > 0 && s.role != roleBucket && s.role != roleJournal && !left {
			held = append(held, s.name)
		}
	}
	return held
}

// checkRights returns an error if the NATS user lacks a permission that the restore needs. It sends invalid requests,
// which have no effect, so a missing permission shows before anything is deleted.
func (in *Installation) checkRights(ctx context.Context, uploads []*upload) error {
	for _, u := range uploads {
		for subject, body := range map[string]string{ // order does not matter: none has an effect
			"$JS.API.STREAM.DELETE." + u.Name:             "-", // a deletion with a body that is not JSON
			"$JS.API.STREAM.RESTORE." + u.Name:            "",
			"$JS.SNAPSHOT.RESTORE." + u.Name + ".nothing": "",
		} {
			if err := in.request(ctx, wire.AnswerWait, subject, []byte(body)); errors.Is(err, nats.ErrPermissionViolation) {
				return err
			}
		}
	}
	return context.Cause(ctx)
}

// overwrite deletes the obsolete streams, and restores the uploads. The bucket is deleted first and restored last, so
// that its absence marks an interrupted restore.
func (in *Installation) overwrite(ctx context.Context, uploads []*upload, obsolete []string) error {
	for _, name := range slices.Backward(obsolete) {
		err := retry(ctx, func() error { return in.request(ctx, 2*requestTimeout, "$JS.API.STREAM.DELETE."+name, nil) })
		if err != nil && !errors.Is(err, wire.ErrStreamMissing) {
			return fmt.Errorf("stream %s cannot be deleted: %w", name, err)
		}
		if name == in.bucketStream() { // after a power cut too, the bucket must be gone before any other stream
			if err := in.SyncStore(); err != nil {
				return err
			}
		}
	}
	for i, u := range uploads {
		if i == len(uploads)-1 { // once the bucket is there, the restore counts as complete
			if err := cmp.Or(in.setFinalSizes(ctx, uploads[:i]), in.SyncStore()); err != nil {
				return err
			}
		}
		messages, sent := u.messages, 0
		u.messages = func(visit func(streamfile.Entry) error) error {
			return messages(func(e streamfile.Entry) error {
				if sent++; in.isReportDue() {
					in.report("restoring %s: %d of %d messages", u.Name, sent, u.Messages)
				}
				return visit(e)
			})
		}
		if err := in.send(ctx, u); err != nil {
			return fmt.Errorf("stream %s cannot be restored: %w", u.Name, err)
		}
		in.report("restored %s (messages: %d)", u.Name, u.Messages)
	}
	if err := in.setFinalSizes(ctx, uploads); err != nil {
		return err
	}
	return in.confirmReplicas(ctx, uploads)
}

// confirmReplicas checks a second time, after a pause, that the replicas of all restored streams have caught up. The
// check after each upload can pass too early, because a stream's leader reports a replica as current until that replica
// has asked for the missing messages. It does so again as soon as it has sent them, so another pause follows the check.
func (in *Installation) confirmReplicas(ctx context.Context, uploads []*upload) error {
	replicated := slices.DeleteFunc(slices.Clone(uploads), func(u *upload) bool { return u.Config.Replicas == 1 })
	if len(replicated) == 0 {
		return nil
	}
	if err := sleep(ctx, catchUpWait); err != nil {
		return err
	}
	for _, u := range replicated {
		if err := in.awaitReplicas(ctx, u); err != nil {
			return fmt.Errorf("stream %s cannot be restored: %w", u.Name, err)
		}
	}
	return sleep(ctx, storeWait)
}
