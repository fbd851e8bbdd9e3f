// Package simulator computes the order in which jobs run, for the web page on which readers adjust tenants, levels,
// weights and limits. It schedules with package priority, as an agent does.
package simulator

import (
	"strconv"

	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/priority"
)

// Levels is how many priority levels the simulated queue has; 0 is the highest.
const Levels = 3

// Idle is used in place of a tenant index for a worker that gets no job in a round.
const Idle = -1

// Tenant describes one simulated tenant. All its jobs are published at once, after the jobs of the tenants that precede
// it in the list.
type Tenant struct {
	Jobs   int
	Level  int
	Weight int // turns for each turn of a tenant of weight 1
	Limit  int // maximum concurrent jobs; 0 means no limit
}

// Arrival simulates a queue that delivers jobs in order of arrival. Its result has the same form as that of [Fairlead].
func Arrival(workers int, tenants []Tenant) (rounds [][]int) {
	var round []int
	for i, t := range tenants {
		for range t.Jobs {
			if round = append(round, i); len(round) == workers {
				rounds, round = append(rounds, round), nil
			}
		}
	}
	if round != nil {
		rounds = append(rounds, round)
	}
	return rounds
}

// Fairlead simulates Fairlead's scheduling until no job is left. Each job takes one round. rounds[r][w] is the index of
// the tenant whose job worker w runs in round r, or [Idle].
func Fairlead(workers int, tenants []Tenant) (rounds [][]int) {
	queue := priority.New(Levels, 0)
	done := make([]int, len(tenants))
	for {
		for i := range tenants {
			wake(queue, tenants, done, i)
		}
		if _, _, ok := queue.Next(); !ok {
			return rounds
		}
		rounds = append(rounds, runRound(queue, workers, tenants, done))
	}
}

// wake makes the next job of tenant i available in queue, if the tenant has jobs left. done counts each tenant's
// started jobs.
func wake(queue *priority.Queue, tenants []Tenant, done []int, i int) {
	if done[i] == tenants[i].Jobs {
		return
	}
	arrived := done[i]
	for _, before := range tenants[:i] {
		arrived += before.Jobs
	}
	queue.Wake(tenants[i].Level, strconv.Itoa(i), uint64(arrived))
}

// runRound gives one job to each worker, and returns the tenant index of each job. A tenant that reaches its
// concurrency limit is skipped until the next round.
func runRound(queue *priority.Queue, workers int, tenants []Tenant, done []int) (jobs []int) {
	running := make([]int, len(tenants))
	for range workers {
		level, key, ok := queue.Next()
		if !ok {
			jobs = append(jobs, Idle)
			continue
		}
		i, _ := strconv.Atoi(key)
		queue.Serve(fairshare.Weight(tenants[i].Weight) * fairshare.One)
		jobs = append(jobs, i)
		done[i]++
		running[i]++
		if done[i] == tenants[i].Jobs || running[i] == tenants[i].Limit {
			queue.Sleep(level, key)
		} else {
			wake(queue, tenants, done, i)
		}
	}
	return jobs
}
