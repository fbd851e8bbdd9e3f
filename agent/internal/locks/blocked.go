package locks

import (
	"slices"

	"github.com/fairlead/fairlead/agent/internal/ordered"
)

// blockedJob is what the table knows of a blocked job. The zero value is a job that is not blocked.
type blockedJob struct {
	waitList *waitList
	limit    int
}

// blockedJobs finds blocked jobs by their sequences. A flood's jobs are alike and follow each other, so such neighbours share an entry.
type blockedJobs struct {
	blocks map[int64][]jobBitmap // see [ordered.BlockOf]
	size   int
}

// jobBitmap is the jobs of one block that have the same line and limit.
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

// add inserts a job that is not there.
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

// remove deletes a job that is there.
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
