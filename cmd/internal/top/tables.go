package top

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/charmbracelet/x/ansi"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/cmd/internal/plain"
)

// table is one of the views.
type table struct {
	name  string
	heads []string
	rows  func(o *api.Overview) []row
}

// tables are in the order of their keys.
var tables = []table{
	{"queues", []string{"QUEUE", "WAITING", "IN FLIGHT", "DELAYED", "DEAD", "/S", "OLDEST", "TENANTS", "NOISY", "QUIET WAITED", "NOISY WAITED", "FAILED", "RAN"}, perQueue(queueRow)},
	{"levels", []string{"QUEUE", "LEVEL", "NAME", "WAITING", "IN FLIGHT", "DELAYED", "/S", "OLDEST"}, perQueue(levelRows)},
	{"tenants", []string{"QUEUE", "TENANT", "WAITING", "IN FLIGHT", "WEIGHT", "/S", "SHARE", "FAIR", "WAITED", "LONGEST", "OLDEST", "TIME", "FAILED", "RAN"}, perQueue(tenantRows)},
	{"capsules", []string{"CAPSULE", "QUEUE", "IN FLIGHT", "OF", "CREDIT", "DELIVERED", "NOW"}, perCapsule(capsuleRow)},
	{"leases", []string{"QUEUE", "HOLDER", "FENCE", "FOR", "CAPSULE", "PART"}, perCapsule(leaseRow)},
	{"peers", []string{"PEER", "CAPSULE", "PRIORITY", "ROLE", "HEARD", "QUEUES"}, peerRows},
}

// Names returns the names of the tables.
func Names() (names []string) {
	for _, t := range tables {
		names = append(names, t.name)
	}
	return names
}

// cell is one place of a table. Its text is printable.
type cell struct {
	text   string
	value  float64 // to sort by; words have none, and are sorted by their text
	number bool    // it stands to the right
}

type row []cell

const widestWord = 40 // a long key leaves room for numbers

func text(s string) cell       { return cell{text: plain.Text(s)} }
func word(s string) cell       { return cell{text: ansi.Truncate(plain.Text(s), widestWord, "…")} }
func perSecond(n float64) cell { return cell{fmt.Sprintf("%.1f", n), n, true} }
func percent(p float64) cell   { return cell{fmt.Sprintf("%.1f%%", 100*p), p, true} }

func number[T int | uint64 | float64](n T) cell {
	return cell{strconv.FormatFloat(float64(n), 'f', -1, 64), float64(n), true}
}

// span is a time, or a dash where there is none.
func span(seconds float64, there bool) cell {
	switch {
	case !there || seconds < 0:
		return cell{"-", -1, true}
	case seconds < 1:
		return cell{fmt.Sprintf("%.0fms", 1000*seconds), seconds, true}
	}
	return cell{plain.Seconds(seconds), seconds, true}
}

func ran(w api.Work) cell { return span(w.RunSeconds, w.Measured) }

func failed(w api.Work) cell {
	if !w.Measured {
		return span(0, false)
	}
	return percent(w.FailureRate)
}

// timeShare is a part of the queue's worker time, or a dash if none was measured.
func timeShare(q *api.QueueOverview, w api.Work) cell {
	if q.Work.TimeShare == 0 {
		return span(0, false)
	}
	return percent(w.TimeShare)
}

func perQueue(rows func(*api.QueueOverview) []row) func(*api.Overview) []row {
	return func(o *api.Overview) (all []row) {
		for i := range o.Queues {
			all = append(all, rows(&o.Queues[i])...)
		}
		return all
	}
}

// note returns what stands behind a name if it is the case.
func note(is bool, text string) string {
	if is {
		return " (" + text + ")"
	}
	return ""
}

func queueRow(q *api.QueueOverview) []row {
	name := cell{text: word(q.Name).text + note(q.Paused, "paused") + note(atLimit(q, nil), "limited")}
	return []row{{
		name, number(q.Waiting), number(q.InFlight), number(q.Delayed), number(q.Dead),
		perSecond(q.DeliveredPerSecond), span(q.OldestAgeSeconds, q.Waiting+q.InFlight > 0), number(q.TenantsActive), number(q.Noisy.Tenants),
		span(q.Quiet.WaitedSeconds, q.Quiet.Deliveries > 0), span(q.Noisy.WaitedSeconds, q.Noisy.Deliveries > 0),
		failed(q.Work), ran(q.Work),
	}}
}

func levelRows(q *api.QueueOverview) (rows []row) {
	for _, l := range q.LevelStats {
		rows = append(rows, row{
			word(q.Name), number(l.Priority), word(l.Name), number(l.Waiting), number(l.InFlight), number(l.Delayed), perSecond(l.DeliveredPerSecond),
			span(l.OldestAgeSeconds, l.Waiting+l.InFlight > 0),
		})
	}
	return rows
}

// atLimit reports whether a limit holds back messages of a tenant, or, with nil, of the queue.
func atLimit(q *api.QueueOverview, key *string) bool {
	return slices.ContainsFunc(q.HeldBack, func(h api.HeldBack) bool { return h.Key == key || h.Key != nil && key != nil && *h.Key == *key })
}

func tenantRows(q *api.QueueOverview) (rows []row) {
	for _, t := range q.Tenants {
		name := cell{text: word(plain.Key(t.Key)).text + note(t.Noisy, "noisy") + note(t.Paused, "paused") + note(atLimit(q, &t.Key), "limited")}
		got := t.PerSecond > 0
		rows = append(rows, row{
			word(q.Name), name, number(t.Waiting), number(t.InFlight), number(t.Weight),
			perSecond(t.PerSecond), percent(t.Share), percent(t.Fair), span(t.WaitedSeconds, got), span(t.LongestSeconds, got), span(t.OldestAgeSeconds, true),
			timeShare(q, t.Work), failed(t.Work), ran(t.Work),
		})
	}
	if r := q.Rest; r.Tenants > 0 {
		none, got := span(0, false), r.Deliveries > 0
		rows = append(rows, row{
			word(q.Name), word(fmt.Sprintf("(%d more)", r.Tenants)), number(r.Waiting), none, none,
			perSecond(r.PerSecond), percent(r.Share), percent(r.Fair), span(r.WaitedSeconds, got), span(r.LongestSeconds, got), none,
			timeShare(q, r.Work), failed(r.Work), ran(r.Work),
		})
	}
	return rows
}

func perCapsule(one func(*api.CapsuleStatus, *api.CapsuleQueue) row) func(*api.Overview) []row {
	return func(o *api.Overview) (all []row) {
		for i := range o.Status.Capsules {
			c := &o.Status.Capsules[i]
			for j := range c.Queues {
				if r := one(c, &c.Queues[j]); r != nil {
					all = append(all, r)
				}
			}
		}
		return all
	}
}

func capsuleRow(c *api.CapsuleStatus, q *api.CapsuleQueue) row {
	now := "works"
	if c.InFlight+c.Credit == 0 {
		now = "nothing asked for"
	}
	return row{word(c.Name), word(q.Name), number(c.InFlight), number(c.Concurrency), number(c.Credit), number(c.Delivered), text(cmp.Or(q.Why, now))}
}

func leaseRow(c *api.CapsuleStatus, q *api.CapsuleQueue) row {
	if q.Lease == "" {
		return nil
	}
	return row{
		word(q.Name), word(cmp.Or(q.LeaseHolder, "nobody")), number(q.Fence), span(q.LeaseAgeSeconds, q.LeaseHolder != ""), word(c.Name),
		word(strings.ReplaceAll(q.Lease, "_", " ")),
	}
}

func peerRows(o *api.Overview) (rows []row) {
	for _, p := range o.Status.Peers {
		role := "no app asks"
		if p.Demand {
			role = "an app asks"
		}
		rows = append(rows, row{word(p.Agent), word(p.Capsule), number(p.ConsumerPriority), word(role), span(p.AgeSeconds, true), text(strings.Join(p.Queues, ", "))})
	}
	return rows
}

// lines returns the table as text, heads first. Only rows that have the filter's text are in it, and they are sorted by a column: the
// largest numbers first. Column 0 is none: the rows stay in the agent's order.
func (t *table) lines(o *api.Overview, filter string, column int) []string {
	filter = strings.ToLower(plain.Text(filter))
	rows := slices.DeleteFunc(t.rows(o), func(r row) bool {
		return !slices.ContainsFunc(r, func(c cell) bool { return strings.Contains(strings.ToLower(c.text), filter) })
	})
	if column > 0 {
		slices.SortStableFunc(rows, func(a, b row) int {
			x, y := a[column-1], b[column-1]
			return cmp.Or(cmp.Compare(y.value, x.value), strings.Compare(x.text, y.text))
		})
	}
	heads := make(row, len(t.heads))
	for i, head := range t.heads {
		if i == column-1 {
			head += "v"
		}
		heads[i] = cell{text: head, number: len(rows) > 0 && rows[0][i].number}
	}
	rows = append([]row{heads}, rows...)
	widths := make([]int, len(heads))
	for _, r := range rows {
		for i, c := range r {
			widths[i] = max(widths[i], ansi.StringWidth(c.text))
		}
	}
	lines := make([]string, len(rows))
	for n, r := range rows {
		for i, c := range r {
			pad := strings.Repeat(" ", widths[i]-ansi.StringWidth(c.text))
			if c.number {
				lines[n] += pad + c.text + "  "
			} else {
				lines[n] += c.text + pad + "  "
			}
		}
		lines[n] = strings.TrimRight(lines[n], " ")
	}
	return lines
}
