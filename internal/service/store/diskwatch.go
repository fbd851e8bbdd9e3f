package store

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/fairlead/fairlead/internal/broker"
)

const (
	// diskWatchInterval is how often the agent looks at the latest measurement of an embedded server's disk.
	diskWatchInterval = time.Second
	// diskReminderInterval is the time between two warnings about a disk that stays short.
	diskReminderInterval = time.Hour
	// diskRecoveryTime is how long a disk must have room before its shortage is over. Free space that moves around the
	// level would otherwise fill the log.
	diskRecoveryTime = time.Minute
)

// WatchDisk logs that the embedded server's disk is short, for an operator who reads no status. It blocks until ctx
// ends.
func WatchDisk(ctx context.Context, client *broker.Client, log hclog.Logger) {
	tick := time.NewTicker(diskWatchInterval)
	defer tick.Stop()
	var shortage diskShortage
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if failed, _ := client.StorageProblems(""); failed != "" {
			continue // that is logged as a problem of the queues, and there is no measurement
		}
		warning := client.DiskWarning()
		switch warn, over := shortage.observe(warning != "", time.Now()); {
		case warn:
			log.Warn("the store's disk is running short", "problem", warning)
		case over:
			log.Info("the store's disk has room again")
		}
	}
}

// diskShortage decides when a short disk is logged. The zero value stands for a disk with room.
type diskShortage struct{ warned, lastShort time.Time }

// observe takes the disk's state at now. It returns whether a warning is due, or whether the shortage has just ended.
func (s *diskShortage) observe(short bool, now time.Time) (warn, over bool) {
	switch {
	case short:
		s.lastShort = now
		warn = s.warned.IsZero() || now.Sub(s.warned) >= diskReminderInterval
		if warn {
			s.warned = now
		}
	case !s.warned.IsZero() && now.Sub(s.lastShort) >= diskRecoveryTime:
		*s, over = diskShortage{}, true
	}
	return warn, over
}
