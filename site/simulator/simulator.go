// Package simulator shows whose job is next, for the page on which readers move tenants, levels, weights and limits. Package
// priority decides, as it does in an agent.
package simulator

import (
	"strconv"

	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/priority"
)

// Levels is how many priority levels the simulated queue has; 0 is the highest.
const Levels = 3

// Idle stands for the job of a worker that gets none.
const Idle = -1

// Tenant is a tenant of the queue. All its jobs were published at once, after those of the tenants before it.
type Tenant struct {
	Jobs   int
	Level  int
	Weight int // turns for each turn of a tenant of weight 1
	Limit  int // most jobs at once; 0 is no limit
}

// Arrival returns what Fairlead does, for a queue that hands out jobs in the order of their arrival.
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

// Fairlead returns whose job each worker gets in each round, as indexes of tenants, until no job waits. Each job takes a round.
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

// wake tells the queue of a tenant's next job, if there is one.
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

// runRound hands out a job to each worker. A tenant that is at its limit gets no turn until the next round.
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
