package history

import "github.com/fairlead/fairlead/agent/api"

// Gate says which entries the history must have before the journal may write its next record. The caller numbers the
// entries from 1, and stores them in that order. The zero value is ready to use.
//
// A record waits for the entries of its ends and failures, because the journal does not keep their details. There are two
// exceptions, which are written at the same time as their record:
//
//   - The start of an attempt. No worker gets the job before both writes have ended.
//   - A plain ack, whose entry a new leader can restore. The next record waits for it instead. So only the journal's last
//     record can be ahead of the history.
type Gate struct {
	required uint64 // the last entry for which the next record waits in any case
	lastAck  uint64 // the last entry of a plain ack
}

// Note registers the entry with the given number.
func (g *Gate) Note(number uint64, job *api.Job) {
	switch {
	case isPlainAck(job):
		g.lastAck = number
	case job.State != api.JobRunning:
		g.Require(number)
	}
}

// Require makes the next record wait for the entry with the given number, even if it is that of a plain ack.
func (g *Gate) Require(number uint64) { g.required = number }

// Next returns the last entry for which the record that begins now must wait. restorable says whether the next leader could
// restore the ends of that record.
func (g *Gate) Next(restorable bool) uint64 {
	own := g.required
	g.required = max(g.required, g.lastAck)
	if restorable {
		return own
	}
	return g.required
}

// isPlainAck reports whether the journal, the job's message and the entry of its start say everything about its end.
func isPlainAck(job *api.Job) bool {
	isBare := job.Output == nil && !job.OutputDropped && job.StepLog == nil
	return job.State == api.JobDone && isBare && job.Attempt == 1 && len(job.Attempts) == 1 && job.Attempts[0].Error == ""
}
