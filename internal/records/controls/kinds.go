package controls

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"

	"github.com/fairlead/fairlead/agent/api"
)

// ErrTooManyKinds is returned when a queue already has [api.MaxPausedKinds] paused kinds. The kind is not paused.
var ErrTooManyKinds = fmt.Errorf("a queue can have at most %d paused kinds", api.MaxPausedKinds)

// KindPause returns the name of the record that pauses a kind of job in a queue. The kind is in base64, because the
// encoding of tenant keys cannot hold every kind within its length limit.
func KindPause(queue, kind string) string {
	return kindPrefix + queue + "." + base64.RawURLEncoding.EncodeToString([]byte(kind))
}

// decodeKind returns the kind that the last part of a record's name encodes, or "" if that part is invalid.
func decodeKind(token string) string {
	kind, err := base64.RawURLEncoding.Strict().DecodeString(token)
	if err != nil {
		return ""
	}
	return string(kind)
}

// PauseKind pauses a kind of job, and blocks until the record is stored. It returns [ErrTooManyKinds], or the same errors
// as [Store.Set]. To resume the kind, pass its [KindPause] record to [Store.Unset].
func (s *Store) PauseKind(ctx context.Context, queue, kind string) (api.Said, error) {
	record, prefix := KindPause(queue, kind), kindPrefix+queue+"."
	if _, paused := s.bucket.Get(record); paused {
		return s.Set(ctx, record, 0)
	}
	if len(s.bucket.List(prefix)) >= api.MaxPausedKinds {
		return api.Said{}, ErrTooManyKinds
	}
	said, err := s.Set(ctx, record, 0)
	// Concurrent calls can all pass the first check. The order of their writes decides which pauses stay.
	if err == nil && s.countOlder(prefix, record) >= api.MaxPausedKinds {
		return api.Said{}, cmp.Or(s.Unset(context.WithoutCancel(ctx), record), ErrTooManyKinds)
	}
	return said, err
}

// countOlder returns how many records under a prefix were written before the named record.
func (s *Store) countOlder(prefix, record string) (n int) {
	own, _ := s.bucket.Get(record)
	for _, e := range s.bucket.List(prefix) {
		if e.Revision < own.Revision {
			n++
		}
	}
	return n
}
