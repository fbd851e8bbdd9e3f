package rights

import (
	"strings"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/names"
)

// Kind identifies one of the streams that a queue can have. The event stream and the coordination bucket belong to no
// single queue, so they have no Kind. The methods panic for a value that is not one of the constants.
type Kind int

// The kinds of stream, in the order in which their permissions are listed.
const (
	KindJobs Kind = iota
	KindJournal
	KindDelayed
	KindDeadLetters
	KindHistory
	KindSchedules
	KindSteps

	kindCount
)

// kindRow describes one kind of stream that a queue can have. All fields must be set, except behindLeaf and onDemand.
type kindRow struct {
	// stream returns the name of a queue's stream. The name must end with the queue's name.
	stream func(n names.Names, queue string) string
	// neededBy reports whether a queue's definition calls for the stream.
	neededBy func(config.Queue) bool
	// rights returns the rights that agents need for the stream.
	rights func(names.Names, config.Queue) Group
	// behindLeaf returns the additional rights that agents use to read the stream through a leaf node.
	behindLeaf func(stream string) []Right
	// onDemand is the result of [Kind.OnDemand].
	onDemand bool
}

// kinds is the only list of a queue's streams. Permissions, setup, checks, audits, default sizes and backups read it.
//
// A new kind needs a constant and a row here, its names in package names, and an entry in the planners of package
// streams. A backup copies it like any unknown stream, unless package backup gives it a role.
var kinds = [kindCount]kindRow{
	KindJobs:    {stream: names.Names.Stream, neededBy: everyQueue, rights: OfQueue},
	KindJournal: {stream: names.Names.Journal, neededBy: everyQueue, rights: OfJournal},
	KindDelayed: {stream: names.Names.DelayStream, neededBy: everyQueue, rights: OfDelayed, behindLeaf: delayedBehindLeaf},
	KindDeadLetters: {
		stream: names.Names.DeadStream, rights: OfDeadLetters, behindLeaf: deadLettersBehindLeaf,
		neededBy: func(q config.Queue) bool { return q.DeadLetters.Enabled },
	},
	KindHistory: {
		stream: names.Names.History, rights: OfHistory,
		neededBy: func(q config.Queue) bool { return q.History != nil },
	},
	KindSchedules: {
		stream: names.Names.ScheduleStream, rights: OfSchedules, behindLeaf: schedulesBehindLeaf, onDemand: true,
		neededBy: func(q config.Queue) bool { return q.Limits.MaxSchedulesPerKey > 0 },
	},
	KindSteps: {
		stream: names.Names.StepStream, rights: OfSteps, behindLeaf: stepsBehindLeaf,
		neededBy: func(q config.Queue) bool { return q.Steps != nil },
	},
}

func everyQueue(config.Queue) bool { return true }

// Kinds returns every kind of stream, in the order of the constants.
func Kinds() []Kind {
	all := make([]Kind, kindCount)
	for k := range kindCount {
		all[k] = k
	}
	return all
}

// KindOf returns the kind of the named stream, and the queue that it belongs to. It returns false if the stream belongs
// to no queue, or if its name has a different prefix than n uses.
func KindOf(n names.Names, stream string) (kind Kind, queue string, ok bool) {
	for k := range kindCount {
		if name, found := strings.CutPrefix(stream, k.Stream(n, "")); found {
			return k, name, true
		}
	}
	return 0, "", false
}

// Stream returns the name of a queue's stream of this kind.
func (k Kind) Stream(n names.Names, queue string) string { return kinds[k].stream(n, queue) }

// NeededBy reports whether the definition q calls for a stream of this kind. The stream can exist without being needed,
// because turning a setting off does not delete it.
func (k Kind) NeededBy(q config.Queue) bool { return kinds[k].neededBy(q) }

// Rights returns the rights that agents need for the stream of this kind that belongs to q.
func (k Kind) Rights(n names.Names, q config.Queue) Group { return kinds[k].rights(n, q) }

// OnDemand reports whether a stream of this kind is set up separately from the rest of its queue. The queue starts
// without such a stream, and any queue can get one later, even if [Kind.NeededBy] is false.
func (k Kind) OnDemand() bool { return kinds[k].onDemand }
