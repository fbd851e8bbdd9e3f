package journal

import (
	"math/bits"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/internal/core/holds"
)

// Pause says why a job has paused between its steps. The zero value means that it has not.
type Pause uint8

// The reasons for a pause; see [api.PauseReason].
const (
	Sleeping Pause = iota + 1
	GaveWay
	Stopped
	ForBudget
	ForSignal
	ForStorage
)

var pauseHolds = [...]holds.Reason{
	Sleeping: holds.Sleep, GaveWay: holds.GaveWay, Stopped: holds.WorkerStopped, ForBudget: holds.StepBudget, ForSignal: holds.Signal,
	ForStorage: holds.StepRoom,
}

// PauseOf converts the API's name of a pause. It returns 0 for an unknown name.
func PauseOf(reason api.PauseReason) Pause {
	for p := range Pause(len(pauseHolds)) {
		if p.Reason() == reason {
			return p
		}
	}
	return 0
}

// Hold returns why a requeued job with this pause waits. Without a pause that this version knows, that is a backoff.
func (p Pause) Hold() holds.Reason {
	if p == 0 || int(p) >= len(pauseHolds) {
		return holds.Backoff
	}
	return pauseHolds[p]
}

// Reason returns the API's name of the pause, or "" if this version does not know it.
func (p Pause) Reason() api.PauseReason {
	if p.Hold() == holds.Backoff {
		return ""
	}
	return api.PauseReason(p.Hold().Row().Name)
}

// Interrupts reports whether the job paused for the sake of others. Such a job is treated as if it had kept running,
// except that it holds no slot.
func (p Pause) Interrupts() bool { return p == GaveWay || p == Stopped }

// Protects reports whether the job did not choose to pause. Nothing may end such a job that would not end a running one,
// except a purge.
func (p Pause) Protects() bool { return p.Hold().Row().Protects }

// Waits reports whether the job has chosen to pause until a time.
func (p Pause) Waits() bool { return p == Sleeping || p == ForSignal }

// Room describes the step that a job could not store. It takes one byte, because every requeued job has the field. The
// low five bits give a power of two, and the next two say how many eighths of it the step does not need. The zero
// value means that the job waits for no room.
type Room uint8

// firstStep is the bit of a [Room] that is set if the job has no steps yet.
const firstStep Room = 1 << 7

// exponentBits is the number of bits of a [Room] that give its power of two.
const exponentBits = 5

// RoomFor returns the room for a step of the given size in bytes. first is true if the job has no other step.
func RoomFor(size int, first bool) Room {
	exponent := bits.Len(uint(max(size, 1)))
	spareEighths := min((1<<exponent-size)*8>>exponent, 3)
	r := Room(exponent | spareEighths<<exponentBits)
	if first {
		r |= firstStep
	}
	return r
}

// Bytes returns the step's size, rounded up by at most a quarter.
func (r Room) Bytes() int64 {
	power, spareEighths := int64(1)<<(r%(1<<exponentBits)), int64((r&^firstStep)>>exponentBits)
	return power - power*spareEighths/8
}

// IsFirst reports whether the step is its job's first.
func (r Room) IsFirst() bool { return r&firstStep != 0 }

// Payment says what the earlier runs of a paused job's current attempt have paid.
type Payment uint8

// The states of an attempt's payment.
const (
	Unpaid       Payment = iota // the next run is charged the declared cost
	PaidDeclared                // the declared cost is charged, and a reported cost would replace it
	PaidReported                // a reported cost has replaced the declared one, so further reports add to it
)

// SmallProgress is the size in bytes up to which a progress value does not count in [State.LargeProgress].
const SmallProgress = 128

// NoProgress is the value of Op.Progress that deletes the job's progress.
const NoProgress = "null"

// LargeProgress returns how many values of State.Progress are larger than [SmallProgress].
func (s *State) LargeProgress() int { return s.largeProgress }

// keepProgress applies a [Back] operation to the job's entry in State.Progress. A pause without a new value keeps the
// old one.
func (s *State) keepProgress(op *Op) {
	if op.Past.Pause == 0 {
		s.setProgress(op.Seq, NoProgress)
	} else if op.Progress != "" {
		s.setProgress(op.Seq, op.Progress)
	}
}

func (s *State) setProgress(seq uint64, value string) {
	if len(s.Progress[seq]) > SmallProgress {
		s.largeProgress--
	}
	if len(value) > SmallProgress {
		s.largeProgress++
	}
	s.entryBytes -= memberSize(s.Progress[seq])
	if value == NoProgress {
		delete(s.Progress, seq)
	} else {
		s.entryBytes += memberSize(value)
		s.Progress[seq] = intern(value)
	}
}
