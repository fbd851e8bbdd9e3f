package integration

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
)

// A ledgerJob is a job whose publish was accepted.
type ledgerJob struct {
	id   string
	kind string // tells testdata/worker what to do: quick, slow, flaky or bad
	lane string // jobs of one lane must first succeed in the order of their acceptance; "" is no order
}

// A jobLedger accounts for the jobs of a torture run.
type jobLedger struct {
	mu       sync.Mutex
	accepted []ledgerJob
}

func (l *jobLedger) accept(job ledgerJob) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.accepted = append(l.accepted, job)
}

// A jobAudit compares accepted jobs with their outcomes.
type jobAudit struct {
	accepted    int
	repeats     int      // successes beyond a job's first
	missing     []string // good jobs that never succeeded, and bad ones without a dead letter
	wronglyDead []string
	outOfOrder  []string
}

// audit takes the ids of successes, in their order, and those of dead letters.
func (l *jobLedger) audit(succeeded []string, dead map[string]bool) jobAudit {
	l.mu.Lock()
	defer l.mu.Unlock()
	first := map[string]int{}
	for position, id := range slices.Backward(succeeded) {
		first[id] = position
	}
	found := jobAudit{accepted: len(l.accepted), repeats: len(succeeded) - len(first)}
	reached := map[string]int{}
	for _, job := range l.accepted {
		position, ran := first[job.id]
		switch {
		case job.kind == "bad" && dead[job.id]:
		case dead[job.id]:
			found.wronglyDead = append(found.wronglyDead, job.id)
		case !ran:
			found.missing = append(found.missing, job.id)
		case job.lane != "" && position < reached[job.lane]:
			found.outOfOrder = append(found.outOfOrder, job.id)
		default:
			reached[job.lane] = position
		}
	}
	return found
}

func TestTheLedgerFindsEachKindOfViolation(t *testing.T) {
	var l jobLedger
	for _, job := range []ledgerJob{
		{"twice", "quick", ""}, {"lost", "quick", ""}, {"rejected", "bad", ""}, {"vanished", "bad", ""},
		{"healthy", "quick", ""}, {"first", "quick", "acme"}, {"second", "quick", "acme"},
	} {
		l.accept(job)
	}
	found := l.audit(strings.Fields("twice second first twice"), map[string]bool{"rejected": true, "healthy": true})
	equal(t, "audit", fmt.Sprint(found), "{7 1 [lost vanished] [healthy] [second]}")
}
