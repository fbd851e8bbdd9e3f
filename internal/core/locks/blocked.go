package locks

import (
	"slices"

	"github.com/fairlead/fairlead/internal/core/ordered"
)

// blockedJob holds the wait list and the lock limit of a job that waits for a lock. The zero value means that the job
// is not blocked.
type blockedJob struct {
	waitList *waitList
	limit    int32
	stop     Stop
}

// blockedJobs maps the sequences of blocked jobs to their wait lists and limits. Neighbouring jobs with the same values
// share one entry, which saves memory when a tenant publishes many similar jobs.
type blockedJobs struct {
	blocks map[int64][]jobBitmap // see [ordered.BlockOf]
	size   int
}

// jobBitmap marks the jobs, within one block of 64 sequences, that have the same wait list and lock limit.
type jobBitmap struct {
	blockedJob
	bits uint64
}

func (b *blockedJobs) get(seq uint64) blockedJob {
	block, bit := ordered.BlockOf(seq)
	for _, jobs := range b.blocks[block] {
		if jobs.bits&bit != 0 {
			return jobs.blockedJob
		}
	}
	return blockedJob{}
}

// add inserts the job seq, which must not be present yet.
func (b *blockedJobs) add(seq uint64, job blockedJob) {
	block, bit := ordered.BlockOf(seq)
	list := b.blocks[block]
	b.size++
	if i := slices.IndexFunc(list, func(jobs jobBitmap) bool { return jobs.blockedJob == job }); i >= 0 {
		list[i].bits |= bit
	} else {
		b.blocks[block] = append(list, jobBitmap{job, bit})
	}
}

// remove deletes the job seq, which must be present.
func (b *blockedJobs) remove(seq uint64) {
	block, bit := ordered.BlockOf(seq)
	list := b.blocks[block]
	b.size--
	switch i := slices.IndexFunc(list, func(jobs jobBitmap) bool { return jobs.bits&bit != 0 }); {
	case list[i].bits != bit:
		list[i].bits &^= bit
	case len(list) > 1:
		b.blocks[block] = slices.Delete(list, i, i+1)
	default:
		delete(b.blocks, block)
	}
}
