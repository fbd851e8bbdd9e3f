package sharedsyncs

import (
	"bytes"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
)

func TestACrashRepeatsAtMostOneSchedule(t *testing.T) {
	for name, x := range map[string]struct{ schedules, padding int }{
		"schedules that share their files":       {schedules: 200},
		"schedules that are alone in their file": {schedules: 8, padding: 31_000},
	} {
		t.Run(name, func(t *testing.T) {
			config := nats.StreamConfig{MaxBytes: 127_000 * 2}
			if x.padding > 0 {
				config.MaxBytes = 127_000 // for the smallest blocks
			}
			store, settings := newStore(t, config, true), newStore(t, config, false)
			d := readDisk(t, filepath.Join(store, blocks))
			c, file := trace(t, store, "-e", tracedCalls)
			h := &history{subjects: c.contents(), doomed: map[uint64]bool{1: true}}
			notices, at := c.subscribe("notice.>"), time.Now().Add(3*time.Second)
			var list []*nats.Msg
			for i := range x.schedules {
				list = append(list, schedule(fmt.Sprint("due", i), at))
				if x.padding > 0 { // a deleted message fills the rest of the file
					filler := &nats.Msg{Subject: fmt.Sprint("s.job.filler", i), Data: bytes.Repeat([]byte("x"), x.padding)}
					c.send(list[0], filler)
					last := c.state().LastSeq
					c.send(deletion(last))
					list, h.doomed[last] = nil, true
				}
			}
			c.send(append(list, deletion(1))...)
			h.learn(c, notices, func() bool { return h.count("s.due.") == x.schedules })
			if held := c.state().Msgs; held != uint64(x.schedules+oldMessages-1) {
				t.Errorf("%d messages are left after %d schedules have fired", held, x.schedules)
			}
			c.stop()
			check(t, h.replay(t, settings, d, readTrace(t, file)))
		})
	}
}
