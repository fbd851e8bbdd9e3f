package queue

import (
	"cmp"
	"fmt"
	"math"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/jobs"
	"github.com/fairlead/fairlead/internal/core/journal"
	"github.com/fairlead/fairlead/internal/core/storage"
)

// This file keeps the queue's state small enough for its journal, with or without fair_share.storage.
const (
	// Jobs may take one part in jobsDivisor of the journal. It must hold two snapshots, and the records between them.
	jobsDivisor = 3
	// Long errors, open charges and finished messages may each take one part in extrasDivisor. The queue can do without
	// them, so they never make it stop.
	extrasDivisor = 32
	// maxExtraBytes limits long errors and open charges in a large journal, because the leader has them in memory too.
	maxExtraBytes = 16 << 20
	// longErrorBytes is the most that a dead letter keeps of an error.
	longErrorBytes = 4 << 10
	// unlimitedJournal stands for the size of a journal without a limit.
	unlimitedJournal = math.MaxInt64 / 4
)

// SetJournalBytes tells the queue the size limit of its journal's stream, or 0 if there is none.
func (q *Queue) SetJournalBytes(limit int64) {
	q.storage.journalBytes = cmp.Or(limit, unlimitedJournal)
}

// JournalBytes returns the size limit of the journal's stream. Without a limit, that is a very large number.
func (q *Queue) JournalBytes() int64 {
	return cmp.Or(q.storage.journalBytes, q.def.Storage.JournalBytes, unlimitedJournal)
}

// journalRoom describes the part of the journal that jobs may take.
func (q *Queue) journalRoom() storage.Store {
	return storage.Store{Used: api.Amount{Bytes: q.state.JobBytes()}, Limit: api.Amount{Bytes: q.JournalBytes() / jobsDivisor}}
}

// isJournalFull reports whether no new job may start, because a snapshot would soon no longer fit into the journal.
func (q *Queue) isJournalFull() bool { return q.state.JobBytes() > q.JournalBytes()/jobsDivisor }

// JournalProblem says why the journal keeps new jobs from starting, and what to do. It returns "" if it does not.
func (q *Queue) JournalProblem() string {
	if !q.isJournalFull() {
		return ""
	}
	command := "purge"
	if 2*q.jobs.Count(jobs.GivenUp) > len(q.state.Back) {
		command = "dead purge"
	}
	return fmt.Sprintf("the journal has no capacity for more jobs that run, sleep, retry or wait to become dead letters, so no new job starts. "+
		"Raise storage.journal_bytes, or run fairlead %s %s", command, q.def.Name)
}

// CrowdsJournal reports whether the finished messages take so much of a snapshot that all of them should be removed.
func (q *Queue) CrowdsJournal() bool { return q.state.Remains.Bytes() > q.JournalBytes()/extrasDivisor }

// maxExtras returns how many bytes of a snapshot long errors may take, and likewise open charges.
func (q *Queue) maxExtras() int64 { return min(q.JournalBytes()/extrasDivisor, maxExtraBytes) }

// mayJournalLongError reports whether the journal has room for the whole error of one more job that has failed
// permanently.
func (q *Queue) mayJournalLongError() bool {
	return int64(q.jobs.Count(jobs.GivenUp))*longErrorBytes < q.maxExtras()
}

// TakeFailure returns the journal's entry for a job that is about to become a dead letter. If the journal has only the
// beginning of the error, the first call still returns all of it.
func (q *Queue) TakeFailure(seq uint64) journal.Returned {
	b := q.state.Back[seq]
	b.Why = cmp.Or(q.longErrors[seq], b.Why)
	delete(q.longErrors, seq)
	return b
}
