package simulator

import (
	"strconv"
	"time"

	"github.com/fairlead/fairlead/fairshare"
)

// slowRounds is how many seconds SlowJobs shows.
const slowRounds = 60

// SlowJobs simulates two backlogged tenants, and returns which tenant occupies each worker in each second. byTurns
// shares the number of job starts equally, and byTime shares the workers' time. The jobs of tenant 0 last for the given
// seconds, and those of tenant 1 last one second.
func SlowJobs(workers, seconds int) (byTurns, byTime [][]int) {
	var turns fairshare.Picker
	var times fairshare.TimePicker
	lengths := []time.Duration{time.Duration(max(seconds, 1)) * time.Second, time.Second}
	for i := range lengths {
		turns.Wake(strconv.Itoa(i), uint64(i))
		times.Wake(0, strconv.Itoa(i), uint64(i))
	}
	byTurns = simulateWorkers(workers, lengths, func(_ time.Duration, j *job) {
		j.key, _ = turns.Next()
		turns.Serve(fairshare.One)
	})
	byTime = simulateWorkers(workers, lengths, func(now time.Duration, j *job) {
		if j.key != "" {
			times.End(micros(now), j.key, j.ticket, micros(lengths[j.tenant]))
		}
		j.key, _ = times.Next(micros(now))
		j.ticket = times.Start(micros(now), j.key, fairshare.One)
	})
	return byTurns, byTime
}

// job is the job that a simulated worker is running.
type job struct {
	key    string
	tenant int
	ticket fairshare.Ticket
	ends   time.Duration
}

// simulateWorkers keeps all workers busy for slowRounds seconds, and returns the tenant on each worker in each second.
// lengths holds each tenant's job duration. When a worker is free, next must set j.key to the tenant that runs next.
func simulateWorkers(workers int, lengths []time.Duration, next func(now time.Duration, j *job)) (rounds [][]int) {
	jobs := make([]job, workers)
	for now := time.Duration(0); len(rounds) < slowRounds; now += time.Second {
		round := make([]int, workers)
		for i := range jobs {
			j := &jobs[i]
			if j.ends == now {
				next(now, j)
				j.tenant, _ = strconv.Atoi(j.key) // the keys are indexes
				j.ends = now + lengths[j.tenant]
			}
			round[i] = j.tenant
		}
		rounds = append(rounds, round)
	}
	return rounds
}

func micros(d time.Duration) fairshare.Microseconds { return fairshare.Microseconds(d.Microseconds()) }
