package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/internal/nats/streams"
	"github.com/fairlead/fairlead/internal/nats/wire"
)

// adaptSettings adjusts each upload's stream configuration to the target server and account. It returns an error if
// NATS would refuse the streams. replaced lists the existing streams that the restore will delete.
func (in *Installation) adaptSettings(ctx context.Context, b *Verified, uploads []*upload, replaced []stream) error {
	list := make([]*streams.Restored, len(uploads))
	for i, u := range uploads {
		list[i] = &streams.Restored{Config: u.Config.StreamConfig, Bytes: int64(u.Bytes), LeastSize: u.Config.minSize(&u.contents)}
	}
	var deleted []streams.Replaced
	for _, s := range replaced {
		deleted = append(deleted, streams.Replaced{StreamConfig: s.Config.StreamConfig, Bytes: s.State.Bytes})
	}
	oldServer := slices.ContainsFunc(uploads, func(u *upload) bool { return u.oldServer })
	if err := in.plans.PlanRestore(ctx, in.config, list, deleted, oldServer); err != nil {
		return err
	}
	for i, u := range uploads {
		u.Config.adopt(list[i].Config)
		u.Config.setMetadata(restoredKey, fmt.Sprintf("%s %d", b.id(), u.LastSeq))
		if age := time.Since(b.Began); u.Name == in.names.EventStream() && u.Messages > 0 && u.Config.MaxAge > 0 && age > u.Config.MaxAge {
			in.report("warning: the backup's events have expired, so a subscriber that had not copied an event yet misses it: "+
				"to keep them, set events.max_age above %s, and restore again", age.Round(time.Second))
		}
		u.undersized = list[i].UploadSize != u.Config.MaxBytes
		if !u.undersized {
			continue
		}
		u.Config.set("max_bytes", list[i].UploadSize)
		if err := in.request(ctx, wire.AnswerWait, "$JS.API.STREAM.UPDATE."+u.Name, []byte("-")); errors.Is(err, nats.ErrPermissionViolation) {
			return err
		}
	}
	if oldServer {
		in.report("note: a restored queue skips many sequence numbers. On NATS before 2.15, that stalls a mirror with several replicas: " +
			"delete any such mirror of these streams, and create it again once the restored jobs are gone")
	}
	return nil
}

// setFinalSizes raises max_bytes to its final value for each stream that was restored with a temporarily lower limit.
// The limits were lowered to leave storage free for uploading the streams.
func (in *Installation) setFinalSizes(ctx context.Context, uploads []*upload) error {
	for _, u := range uploads {
		if !u.undersized {
			continue
		}
		u.Config.set("max_bytes", u.Config.MaxBytes)
		if err := retry(ctx, func() error {
			return in.wire.API(ctx, 2*requestTimeout, "STREAM.UPDATE."+u.Name, u.Config, &struct{}{})
		}); err != nil {
			return fmt.Errorf("stream %s cannot be given its size: %w", u.Name, err)
		}
		u.undersized = false
	}
	return nil
}
