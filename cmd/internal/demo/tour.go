package demo

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
)

const (
	levelLetters          = "HML"
	jobsPerTenantAndLevel = 15

	// contestedDeliveries is the number of deliveries on each level during which all three tenants still have jobs.
	// Each round delivers 3, 1 and 1 jobs, so acme runs out after five rounds.
	contestedDeliveries = 5 * (3 + 1 + 1)
)

var tourTenants = []tenant{{"acme", 3, "36"}, {"globex", 1, "33"}, {"initech", 1, "35"}}

// Tour publishes a shuffled backlog for three tenants on three priority levels, and pulls it. It prints the backlog,
// the delivery order, and each tenant's share beside its weight. It returns ErrNotExact if a lower level ran before a
// higher one, or if a share did not match its weight.
func Tour(ctx context.Context, s *Stage) error {
	backlog := shuffledBacklog()
	if err := s.publish(ctx, tourTenants, backlog); err != nil {
		return err
	}
	var names []string
	weights := 0
	for _, t := range tourTenants {
		names = append(names, s.paint(t, fmt.Sprintf("%s (weight %d)", t.name, t.weight)))
		weights += t.weight
	}
	s.printf("Three tenants, %s, published %d jobs on the levels High, Medium and Low.\nAs they were published:\n\n",
		strings.Join(names, ", "), len(backlog))
	s.printJobs(backlog)

	order, err := s.work(ctx, tourTenants, len(backlog), 8)
	if err != nil {
		return err
	}
	s.printf("\nAs a worker got them, with pulls of 8 from the app socket:\n\n")
	s.printJobs(order)

	inversions := 0
	seen := make([]int, len(levelLetters))
	counts := make([]int, len(tourTenants)) // each tenant's number of contested deliveries
	for i, m := range order {
		if i > 0 && m.level < order[i-1].level {
			inversions++
		}
		if seen[m.level]++; seen[m.level] <= contestedDeliveries {
			counts[m.tenant]++
		}
	}
	s.printf("\nLevels are strict: %d inversions. Inside a level the tenants share by weight. While all three had work:\n\n", inversions)
	exact := inversions == 0
	total := contestedDeliveries * len(levelLetters)
	for i, t := range tourTenants {
		got := float64(counts[i]) / float64(total)
		exact = exact && counts[i]*weights == total*t.weight
		s.printf("  %-8s %s %5.1f %%   by weight %5.1f %%\n", t.name, s.paint(t, bar(got, 40)), 100*got, 100*float64(t.weight)/float64(weights))
	}
	if !exact {
		return ErrNotExact
	}
	return nil
}

// shuffledBacklog returns the tour's jobs in a shuffled order. The seed is fixed, so the order is always the same.
func shuffledBacklog() []message {
	var out []message
	for level := range levelLetters {
		for t := range tourTenants {
			for range jobsPerTenantAndLevel {
				out = append(out, message{level: level, tenant: t})
			}
		}
	}
	shuffle := rand.New(rand.NewPCG(1, 2))
	shuffle.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	return out
}

// printJobs prints each job as two letters: the initials of its priority level and of its tenant.
func (s *Stage) printJobs(messages []message) {
	for i, m := range messages {
		if i%27 == 0 {
			s.printf("%s  ", strings.Repeat("\n", min(i, 1)))
		}
		t := tourTenants[m.tenant]
		s.printf("%s ", s.paint(t, levelLetters[m.level:m.level+1]+t.name[:1]))
	}
	s.printf("\n")
}
