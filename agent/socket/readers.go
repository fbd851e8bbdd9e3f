package socket

import (
	"net/http"

	"github.com/fairlead/fairlead/agent/api"
)

const (
	// pageCost is the most that a page of jobs takes in memory: the finder ends it there. jobCost is a guess for a job without its output.
	pageCost = 16 << 20
	jobCost  = 4 << 10
	// defaultPage is how many jobs a list without max has.
	defaultPage = 100
)

// admitReader counts the request's connection among the readers, until it makes another kind of call. They have an allowance of their own,
// so that no crowd of them keeps workers and publishers out.
//
// When that is used up, the request is a guest among the other connections: its connection closes after the answer.
func (x *exchange) admitReader() (overflow bool, err error) {
	c := x.conn()
	if c.Conn == nil || c.isReader || x.moveToReaders(c) || x.closeIdle(x.readers, x.limits.reclaimAfter) && x.moveToReaders(c) {
		return false, nil
	}
	x.w.Header()["Connection"] = []string{"close"}
	if x.overflow = x.overflowSlots.TryAcquire(1); !x.overflow {
		return false, errTooManyReaders
	}
	return true, nil
}

var errTooManyReaders = overloaded("too many connections are waiting for jobs: try again, or wait for many jobs on one connection with POST /v1/queues/{queue}/jobs/wait")

func (s *Server) moveToReaders(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.isReader = len(s.readers) < s.limits.readers; c.isReader {
		delete(s.conns, c)
		s.readers[c] = struct{}{}
	}
	return c.isReader
}

// leaveReaders counts the request's connection among the others again.
func (x *exchange) leaveReaders() {
	c := x.conn()
	if !c.isReader {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	c.isReader = false
	delete(x.readers, c)
	x.conns[c] = struct{}{}
}

// reservePage reserves the memory that a list of so many jobs may take.
func (x *exchange) reservePage(jobs int) error {
	each := int64(jobCost)
	if h := x.queue.History; h != nil {
		each += min(h.MaxOutput, pageCost)
	}
	return x.reserve(x.pages, min(int64(jobs)*each, pageCost))
}

// writePage answers with a list. It encodes job by job and lets go of each, because a whole page in one buffer takes several times its size.
func (x *exchange) writePage(list *api.JobList) {
	var scratch encoder
	pieces, size := make([][]byte, 0, len(list.Jobs)+2), 0
	add := func(piece []byte) {
		pieces = append(pieces, append([]byte(nil), piece...))
		size += len(piece)
	}
	const opening = `{"jobs":[`
	add([]byte(opening))
	for i, separator := 0, ""; i < len(list.Jobs); i, separator = i+1, "," {
		scratch.Reset()
		scratch.writeValue(separator, &list.Jobs[i])
		add(scratch.Bytes())
		list.Jobs[i] = api.Job{}
	}
	scratch.Reset()
	scratch.writeValue("", api.JobList{Jobs: []api.Job{}, Next: list.Next, Note: list.Note})
	scratch.WriteByte('\n')
	add(scratch.Bytes()[len(opening):])

	x.writeHeader(http.StatusOK, api.TypeJSON, size)
	for _, piece := range pieces {
		_, _ = x.w.Write(piece) // a client that is gone is nobody to tell
	}
}
