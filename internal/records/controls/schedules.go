package controls

import (
	"context"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/base/names"
)

// SchedulePause returns the name of the record that pauses a tenant's schedule in a queue. The pause is not part of the
// stored schedule, so that it stays when an app sets the schedule again.
func SchedulePause(queue, key, name string) string {
	keyToken, _ := names.EncodeKey(key) // the socket refuses keys and names that cannot be encoded
	nameToken, _ := names.EncodeKey(name)
	return schedulePrefix + queue + "." + keyToken + "." + nameToken
}

// PauseSchedule stores a [SchedulePause] record, like [Store.Set]. from says where the schedule is defined; see
// [api.Schedule].
func (s *Store) PauseSchedule(ctx context.Context, record, from string) (api.Said, error) {
	return s.put(ctx, record, value{From: from})
}
