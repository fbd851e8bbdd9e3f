package backup

import (
	"fmt"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// recordOverhead is the number of bytes that JetStream's file store adds to the subject and body of a message with
// headers.
const recordOverhead = 34

// Merge combines two backups of a stream of delayed jobs into the new folder target. The result has everything in
// first, plus the jobs in second that first missed because they became due while it was being taken. The second backup
// must have started after the first one ended. Merge returns the number of jobs added from second.
func Merge(first, second, target string) (added int, err error) {
	a, err := openFolder(first)
	if err != nil {
		return 0, err
	}
	b, err := openFolder(second)
	if err != nil {
		return 0, err
	}
	if err := checkMergeable(a, b); err != nil {
		return 0, err
	}
	missed, err := findMissed(a, b)
	if err != nil {
		return 0, err
	}
	merged := func(visit func(entry) error) error {
		if err := a.forEach(visit); err != nil {
			return err
		}
		return b.forEach(func(e entry) error {
			if e.Sequence <= a.state.LastSeq || !missed[scheduleOf(e)] {
				return nil
			}
			return visit(e)
		})
	}
	state, err := recount(a.state, merged)
	if err != nil {
		return 0, err
	}
	// The stream uses "discard: old", so a restore would silently drop the messages that exceed its limits.
	if c := &a.config; c.MaxBytes > 0 && state.Bytes > uint64(c.MaxBytes) || c.MaxMsgs > 0 && state.Msgs > uint64(c.MaxMsgs) {
		return 0, fmt.Errorf("the jobs of both backups together exceed the limits of stream %s. Raise those limits, and make a new backup of the stream", c.Name)
	}
	return len(missed), a.write(target, state, merged)
}

// checkMergeable returns an error unless a and b are backups of the same stream of delayed jobs, and b is not older
// than a.
func checkMergeable(a, b *folder) error {
	switch {
	case a.config.Name != b.config.Name || a.config.FirstSeq != b.config.FirstSeq:
		return fmt.Errorf("%s and %s are backups of different streams", a.dir, b.dir)
	case !a.config.AllowMsgSchedules:
		return fmt.Errorf("stream %s holds no delayed jobs, and only backups of delayed jobs need merging", a.config.Name)
	case b.state.LastSeq < a.state.LastSeq:
		return fmt.Errorf("%s is older than %s: give the earlier backup as the first argument", b.dir, a.dir)
	}
	return nil
}

// findMissed returns the schedule subjects of the delayed jobs that backup a missed. These jobs appear in b as due
// after a's last sequence, and a does not have their schedule messages.
func findMissed(a, b *folder) (map[string]bool, error) {
	missed := map[string]bool{}
	err := b.forEach(func(e entry) error {
		if e.Sequence <= a.state.LastSeq {
			return nil
		}
		if schedule := scheduleOf(e); schedule != "" {
			missed[schedule] = true
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return missed, a.forEach(func(e entry) error {
		delete(missed, e.Name) // a has the schedule, so the job becomes due again after a restore
		return nil
	})
}

// scheduleOf returns the subject of the NATS schedule that produced e when a delayed job became due. It returns "" for
// any other message.
func scheduleOf(e entry) string {
	h, err := nats.DecodeHeadersMsg(e.Headers())
	if err != nil {
		return "" // the message has no headers
	}
	return h.Get(server.JSScheduler)
}

// recount returns state with its message and byte counts recomputed from the entries in all. It also advances the last
// sequence and time to the newest entry.
func recount(state server.StreamState, all entries) (server.StreamState, error) {
	state.Msgs, state.Bytes = 0, 0
	err := all(func(e entry) error {
		if e.Sequence == 0 {
			return nil
		}
		state.Msgs++
		state.Bytes += uint64(len(e.Name) + len(e.Body) + recordOverhead)
		if e.Sequence > state.LastSeq {
			state.LastSeq, state.LastTime = e.Sequence, time.Unix(0, e.Timestamp).UTC()
		}
		return nil
	})
	return state, err
}
