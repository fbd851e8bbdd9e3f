package delivery

import (
	"encoding/base64"
	"hash/fnv"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/adhoc"
)

// tokenCodec formats and parses the delivery tokens of this agent process. Its value is the prefix of all those tokens:
// the id of this run of the agent, and a dash. The delivery id follows in base 36, and only its canonical spelling is
// valid.
type tokenCodec string

// append appends the token prefix and the delivery id to dst.
func (t tokenCodec) append(dst []byte, id uint64) []byte {
	dst = append(dst, t...)
	return strconv.AppendUint(dst, id, 36)
}

// parse returns the delivery id in a token that this codec produced, or false for any other string. It ignores the
// origin and the job reference that follow the id; see origin and splitToken.
func (t tokenCodec) parse(token string) (uint64, bool) {
	token, _, _ = strings.Cut(token, ".")
	digits, ok := strings.CutPrefix(token, string(t))
	if strings.Count(digits, "_") >= 3 {
		digits, _, _ = strings.Cut(digits, "_")
	}
	id, err := strconv.ParseUint(digits, 36, 64)
	return id, ok && err == nil && id > 0 && strconv.FormatUint(id, 36) == digits
}

// splitToken splits a token from any agent into the agent's incarnation id (boot) and the reference to the job. ok is
// false if the token is malformed.
func splitToken(token string) (boot, reference string, ok bool) {
	boot, rest, ok := strings.Cut(token, "-")
	i := strings.IndexByte(rest, '.')
	if !ok || i <= 0 {
		return "", "", false
	}
	return boot, rest[i:], true
}

// origin is the part of a token with which another agent can continue the delivery on the same terms. It follows the
// delivery id in the form "_lease_process_capsule".
type origin struct {
	lease   time.Duration // 0 if the token names none
	process string        // the result of markOf, or "" if the worker has no session that it could open again
	capsule string
}

const (
	// unnamedProcess is the mark of every process without a name.
	unnamedProcess = "0"
	// maxCapsuleInToken limits the name of an ad hoc capsule in a token. A longer list is reduced to the job's queue.
	maxCapsuleInToken = 128
)

// markOf returns a short hash of a worker process's name, by which the next agent recognizes that process.
func markOf(process string) string {
	if process == "" {
		return unnamedProcess
	}
	h := fnv.New64a()
	h.Write([]byte(process))
	return strconv.FormatUint(h.Sum64()&(1<<50-1)|1<<50, 36)
}

// append appends the origin of a job of the given queue to dst. It omits a capsule that has the queue's name.
func (o origin) append(dst []byte, queue string) []byte {
	dst = strconv.AppendInt(append(dst, '_'), o.lease.Milliseconds(), 36)
	dst = append(append(append(dst, '_'), o.process...), '_')
	switch {
	case o.capsule == queue:
		return dst
	case len(o.capsule) > maxCapsuleInToken && adhoc.IsName(o.capsule):
		o.capsule = api.QueuesPrefix + queue
	}
	return base64.RawURLEncoding.AppendEncode(dst, []byte(o.capsule))
}

// originOf returns the origin in the token of a job of the given queue. If the token has none, the job's worker is assumed
// to have a session.
func originOf(token, queue string) origin {
	o := origin{process: unnamedProcess, capsule: queue}
	head, _, _ := strings.Cut(token, ".")
	parts := strings.SplitN(head, "_", 4)
	if len(parts) < 4 {
		return o
	}
	if ms, err := strconv.ParseInt(parts[1], 36, 64); err == nil && ms >= MinLease.Milliseconds() && ms <= MaxLease.Milliseconds() {
		o.lease = time.Duration(ms) * time.Millisecond
	}
	if name, _ := base64.RawURLEncoding.DecodeString(parts[3]); len(name) > 0 {
		o.capsule = string(name)
	}
	o.process = parts[2]
	return o
}
