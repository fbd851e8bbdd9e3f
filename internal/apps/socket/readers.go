package socket

import (
	"net/http"

	"github.com/fairlead/fairlead/agent/api"
)

const (
	// pageCost is the most bytes that a page of jobs uses in memory; the finder ends a page at that size. jobCost
	// estimates the size of one job without its output.
	pageCost = 16 << 20
	jobCost  = 4 << 10
	// defaultPage is the number of jobs in a page if the request has no "max" parameter.
	defaultPage = 100
)

// admitReader counts the request's connection as a reader, which is a connection that looks up jobs. Readers have their
// own connection limit, so that they cannot lock out workers and publishers. The connection remains a reader until it
// makes another kind of call.
//
// At the limit, further requests can be admitted through overflow slots. admitReader returns true for such a request,
// and its connection closes after the response. If no overflow slot is free either, the error is errTooManyReaders.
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
		delete(s.spare, c)
		s.readers[c] = struct{}{}
	}
	return c.isReader
}

// leaveReaders moves the request's connection from the pool of readers back to the ordinary connections. It does
// nothing if the connection is not a reader.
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

// reservePage reserves the estimated memory for a page with the given number of jobs.
func (x *exchange) reservePage(jobs int) error {
	each := int64(jobCost)
	if h := x.queue.History; h != nil {
		each += min(h.MaxOutput, pageCost)
	}
	return x.reserve(x.pages, min(int64(jobs)*each, pageCost))
}

// writePage writes a page of jobs as a JSON response. It encodes one job at a time, because encoding a whole page into
// one buffer needs several times the page's size in memory. It also zeroes each job in the list once the job is
// encoded.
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
	scratch.writeValue("", api.JobList{Jobs: []api.Job{}, Next: list.Next, Note: list.Note, Unsearched: list.Unsearched})
	scratch.WriteByte('\n')
	add(scratch.Bytes()[len(opening):])

	x.writeHeader(http.StatusOK, api.TypeJSON, size)
	for _, piece := range pieces {
		_, _ = x.w.Write(piece) // an error means that the client is gone
	}
}
