package demo

import (
	"context"
	"fmt"
)

// Ratio holds the weights of two tenants. Each weight is at least 1.
type Ratio [2]int

// ParseRatio parses two weights such as "3:1". Their sum must be at most 100, so that a demo can show several rounds.
func ParseRatio(s string) (r Ratio, err error) {
	if n, err := fmt.Sscanf(s+"\n", "%d:%d\n", &r[0], &r[1]); n < 2 || err != nil || r[0] < 1 || r[1] < 1 || r[0]+r[1] > 100 {
		return r, fmt.Errorf("demo: %q: write two weights, such as 3:1, that add up to at most 100", s)
	}
	return r, nil
}

// Weights publishes about n jobs for two tenants with the weights in r, pulls them size at a time, and prints their
// order. It returns ErrNotExact unless every window of r[0]+r[1] consecutive jobs has exactly that ratio.
func Weights(ctx context.Context, s *Stage, r Ratio, size, n int) error {
	tenants := []tenant{{"acme", r[0], "36"}, {"globex", r[1], "33"}}
	window := r[0] + r[1]
	rounds := max(n/window, 2)
	// Both tenants run out of jobs in the same round, so they compete throughout. The first tenant publishes all its
	// jobs before the second, to show that the order of arrival does not matter.
	var backlog []message
	for t := range tenants {
		for range rounds * r[t] {
			backlog = append(backlog, message{level: 1, tenant: t})
		}
	}
	if err := s.publish(ctx, tenants, backlog); err != nil {
		return err
	}
	order, err := s.work(ctx, tenants, len(backlog), size)
	if err != nil {
		return err
	}
	s.printf("a: acme, weight %d, %d jobs; b: globex, weight %d, %d jobs; pulls of %d\n", r[0], rounds*r[0], r[1], rounds*r[1], size)
	perRow := max(64/window, 1) * window
	for i, m := range order {
		switch {
		case i == 0:
		case i%perRow == 0:
			s.printf("\n")
		case i%window == 0:
			s.printf(" ")
		}
		s.printf("%s", s.paint(tenants[m.tenant], "ab"[m.tenant:m.tenant+1]))
	}
	s.printf("\n")
	if bad, first := countInexactWindows(order, r); bad > 0 {
		s.printf("not exact: %d of %d windows of %d do not have %d:%d, the first at %d\n", bad, len(order)-window+1, window, r[0], r[1], first+1)
		return ErrNotExact
	}
	s.printf("exact: every window of %d has %d:%d\n", window, r[0], r[1])
	return nil
}

// countInexactWindows slides a window of r[0]+r[1] jobs over order. It returns the number of positions at which the two
// tenants' jobs are not in the ratio r, and the first such position.
func countInexactWindows(order []message, r Ratio) (bad, first int) {
	window := r[0] + r[1]
	for i := len(order) - window; i >= 0; i-- {
		second := 0
		for _, m := range order[i : i+window] {
			second += m.tenant
		}
		if second != r[1] {
			bad, first = bad+1, i
		}
	}
	return bad, first
}
