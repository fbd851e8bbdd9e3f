package stepstore

import (
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/base/names"
)

// The first token of a subject, which says what kind of message it has.
const (
	stepToken    = "step"
	heirToken    = "heir"
	holdToken    = "hold"
	noteToken    = "dropped"
	reserveToken = "ballast"
)

// Owner identifies the job to which a set of steps belongs.
type Owner struct {
	Key    string // the job's tenant
	Seq    uint64
	stored int64 // in nanoseconds since 1970
}

// OwnerOf returns the owner of the steps of a job, given the job's tenant, its sequence and the time at which it was
// stored. inherited is the job's Fairlead-Steps header. If that names an earlier job, that job is the owner.
func OwnerOf(key string, seq uint64, stored time.Time, inherited string) Owner {
	if o, ok := parseJob(key, inherited); ok {
		return o
	}
	return Owner{Key: key, Seq: seq, stored: stored.UnixNano()}
}

// Job returns the text that identifies the owner within its tenant, in subjects and in the Fairlead-Steps header.
func (o Owner) Job() string {
	return strconv.FormatUint(o.Seq, 36) + "-" + strconv.FormatInt(o.stored, 36)
}

// parseJob is the reverse of [Owner.Job]. It returns false for any text that Job cannot produce.
func parseJob(key, job string) (o Owner, ok bool) {
	seq, stored, _ := strings.Cut(job, "-")
	o.Key = key
	o.Seq, _ = strconv.ParseUint(seq, 36, 64) // the comparison below detects errors
	o.stored, _ = strconv.ParseInt(stored, 36, 64)
	return o, o.Seq > 0 && o.Job() == job
}

// subject joins the four tokens that follow the queue's prefix. Each argument but the key may be a wildcard.
func (s *Store) subject(kind, key, job, last string) string {
	tenant, _ := names.EncodeKey(key) // cannot fail: the key comes from a job's subject, or the socket has checked it
	return s.Names.StepPrefix(s.Queue) + kind + "." + tenant + "." + job + "." + last
}

// address is what the subject of a step, an heir or a hold says.
type address struct {
	kind  string // the first token
	owner Owner
	seq   uint64 // of the heir, or of the job whose dead letter a hold is for
}

// parseSubject returns false if this package would not write that subject for an owner.
func (s *Store) parseSubject(subject string) (a address, ok bool) {
	tokens := strings.Split(strings.TrimPrefix(subject, s.Names.StepPrefix(s.Queue)), ".")
	if len(tokens) != 4 {
		return a, false
	}
	key, isKey := names.DecodeKey(tokens[1])
	o, isJob := parseJob(key, tokens[2])
	a = address{kind: tokens[0], owner: o}
	if a.kind == heirToken || a.kind == holdToken {
		a.seq, _ = strconv.ParseUint(tokens[3], 10, 64)
	}
	return a, isKey && isJob && (a.kind == stepToken || a.seq > 0)
}

// hashOf returns the subject token for a step's name. A hash keeps subjects short, and the server has them all in
// memory.
func hashOf(name string) string {
	sum := sha256.Sum256([]byte(name))
	return hex.EncodeToString(sum[:16])
}
