package demo

import (
	"context"
	"fmt"
)

// Ratio is a proportion of two weights, each at least 1.
type Ratio [2]int

// ParseRatio reads "3:1". The weights are at most 100 together, so that a demo can show several rounds.
func ParseRatio(s string) (r Ratio, err error) {
	if n, err := fmt.Sscanf(s+"\n", "%d:%d\n", &r[0], &r[1]); n < 2 || err != nil || r[0] < 1 || r[1] < 1 || r[0]+r[1] > 100 {
		return r, fmt.Errorf("demo: %q: write two weights, such as 3:1, that add up to at most 100", s)
	}
	return r, nil
}

// Weights publishes about n messages of two tenants with the weights of r, takes them with pulls of size, and prints the
// order and whether every window of it has exactly that proportion. If not, the error is ErrNotExact.
func Weights(ctx context.Context, s *Stage, r Ratio, size, n int) error {
	tenants := []tenant{{"acme", r[0], "36"}, {"globex", r[1], "33"}}
	window := r[0] + r[1]
	rounds := max(n/window, 2)
	// Both run dry at the same moment, so that all of the order is contested. One publishes everything before the other:
	// what came first must not matter.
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

// countInexactWindows counts the windows, at every offset, that do not have r's proportion, and says where the first begins.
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
