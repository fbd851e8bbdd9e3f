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

// table defines one view of the screen: its name, its column headers, and the function that builds its rows.
type table struct {
	name    string
	headers []string
	rows    func(o *api.Overview) []row
}

// tables lists the views in the order of the number keys that select them.
var tables = []table{
	{"queues", []string{"QUEUE", "WAITING", "IN FLIGHT", "RETRYING", "PAUSED", "DELAYED", "DEAD", "/S", "OLDEST", "TENANTS", "NOISY", "QUIET WAITED", "NOISY WAITED", "FAILED", "RAN"}, perQueue(queueRow)},
	{"levels", []string{"QUEUE", "LEVEL", "NAME", "WAITING", "IN FLIGHT", "RETRYING", "PAUSED", "DELAYED", "/S", "OLDEST"}, perQueue(levelRows)},
	{"tenants", []string{"QUEUE", "TENANT", "WAITING", "IN FLIGHT", "WEIGHT", "/S", "SHARE", "FAIR", "WAITED", "LONGEST", "OLDEST", "TIME", "FAILED", "RAN"}, perQueue(tenantRows)},
	{"capsules", []string{"CAPSULE", "QUEUE", "IN FLIGHT", "OF", "CREDIT", "DELIVERED", "NOW"}, perCapsule(capsuleRow)},
	{"leases", []string{"QUEUE", "HOLDER", "FENCE", "FOR", "CAPSULE", "PART"}, perCapsule(leaseRow)},
	{"peers", []string{"PEER", "CAPSULE", "PRIORITY", "ROLE", "HEARD", "QUEUES"}, peerRows},
	{"kinds", []string{"QUEUE", "KIND", "IN FLIGHT", "STARTED", "TIME", "FAILED", "RAN"}, perQueue(kindRows)},
}

// Names returns the names of the tables, in the order of their tabs.
func Names() (names []string) {
	for _, t := range tables {
		names = append(names, t.name)
	}
	return names
}

// cell is one cell of a table. Its text is already escaped for the terminal.
type cell struct {
	text   string
	value  float64 // the sort key; text cells have none, and sort by their text
	number bool    // numbers are right-aligned
}

type row []cell

const maxNameWidth = 40 // so that a long name leaves room for the numbers

func textCell(s string) cell     { return cell{text: plain.Text(s)} }
func nameCell(s string) cell     { return cell{text: ansi.Truncate(plain.Text(s), maxNameWidth, "…")} }
func rateCell(n float64) cell    { return cell{fmt.Sprintf("%.1f", n), n, true} }
func percentCell(p float64) cell { return cell{fmt.Sprintf("%.1f%%", 100*p), p, true} }

func numberCell[T int | uint64 | float64](n T) cell {
	return cell{strconv.FormatFloat(float64(n), 'f', -1, 64), float64(n), true}
}

// durationCell returns a cell that shows a duration in seconds. It shows a dash if known is false or the duration is
// negative.
func durationCell(seconds float64, known bool) cell {
	switch {
	case !known || seconds < 0:
		return cell{"-", -1, true}
	case seconds < 1:
		return cell{fmt.Sprintf("%.0fms", 1000*seconds), seconds, true}
	}
	return cell{plain.Seconds(seconds), seconds, true}
}

func runTimeCell(w api.Work) cell { return durationCell(w.RunSeconds, w.Measured) }

func failureRateCell(w api.Work) cell {
	if !w.Measured {
		return durationCell(0, false)
	}
	return percentCell(w.FailureRate)
}

// timeShareCell returns a cell with w's percentage of the worker time of queue q. It shows a dash if no worker time was
// measured.
func timeShareCell(q *api.QueueOverview, w api.Work) cell {
	if q.Work.TimeShare == 0 {
		return durationCell(0, false)
	}
	return percentCell(w.TimeShare)
}

// perQueue turns a function that builds one queue's rows into a function that builds the rows of all queues.
func perQueue(rows func(*api.QueueOverview) []row) func(*api.Overview) []row {
	return func(o *api.Overview) (all []row) {
		for i := range o.Queues {
			all = append(all, rows(&o.Queues[i])...)
		}
		return all
	}
}

// suffixIf returns " (text)" if condition is true, and otherwise "".
func suffixIf(condition bool, text string) string {
	if condition {
		return " (" + text + ")"
	}
	return ""
}

func queueRow(q *api.QueueOverview) []row {
	name := cell{text: nameCell(q.Name).text + suffixIf(q.Paused, "paused") + suffixIf(atLimit(q, nil), "limited")}
	return []row{{
		name, numberCell(q.Waiting), numberCell(q.InFlight), numberCell(q.Retrying - q.PausedJobs), numberCell(q.PausedJobs),
		numberCell(q.Delayed - q.Retrying), numberCell(q.Dead),
		rateCell(q.DeliveredPerSecond), durationCell(q.OldestAgeSeconds, q.Waiting+q.InFlight > 0), numberCell(q.TenantsActive), numberCell(q.Noisy.Tenants),
		durationCell(q.Quiet.WaitedSeconds, q.Quiet.Deliveries > 0), durationCell(q.Noisy.WaitedSeconds, q.Noisy.Deliveries > 0),
		failureRateCell(q.Work), runTimeCell(q.Work),
	}}
}

func levelRows(q *api.QueueOverview) (rows []row) {
	for _, l := range q.LevelStats {
		rows = append(rows, row{
			nameCell(q.Name), numberCell(l.Priority), nameCell(l.Name), numberCell(l.Waiting), numberCell(l.InFlight),
			numberCell(l.Retrying - l.PausedJobs), numberCell(l.PausedJobs), numberCell(l.Delayed - l.Retrying), rateCell(l.DeliveredPerSecond),
			durationCell(l.OldestAgeSeconds, l.Waiting+l.InFlight > 0),
		})
	}
	return rows
}

// atLimit reports whether a limit is holding back the jobs of the tenant key in queue q. If key is nil, it checks the
// limits of the whole queue.
func atLimit(q *api.QueueOverview, key *string) bool {
	return slices.ContainsFunc(q.HeldBack, func(h api.HeldBack) bool {
		return h.Kind == "" && (h.Key == key || h.Key != nil && key != nil && *h.Key == *key)
	})
}

func tenantRows(q *api.QueueOverview) (rows []row) {
	for _, t := range q.Tenants {
		name := cell{text: nameCell(plain.Key(t.Key)).text + suffixIf(t.Noisy, "noisy") + suffixIf(t.Paused, "paused") + suffixIf(atLimit(q, &t.Key), "limited")}
		got := t.PerSecond > 0
		rows = append(rows, row{
			nameCell(q.Name), name, numberCell(t.Waiting), numberCell(t.InFlight), numberCell(t.Weight),
			rateCell(t.PerSecond), percentCell(t.Share), percentCell(t.Fair), durationCell(t.WaitedSeconds, got), durationCell(t.LongestSeconds, got), durationCell(t.OldestAgeSeconds, true),
			timeShareCell(q, t.Work), failureRateCell(t.Work), runTimeCell(t.Work),
		})
	}
	if r := q.Rest; r.Tenants > 0 {
		none, got := durationCell(0, false), r.Deliveries > 0
		rows = append(rows, row{
			nameCell(q.Name), nameCell(fmt.Sprintf("(%d more)", r.Tenants)), numberCell(r.Waiting), none, none,
			rateCell(r.PerSecond), percentCell(r.Share), percentCell(r.Fair), durationCell(r.WaitedSeconds, got), durationCell(r.LongestSeconds, got), none,
			timeShareCell(q, r.Work), failureRateCell(r.Work), runTimeCell(r.Work),
		})
	}
	return rows
}

func kindRows(q *api.QueueOverview) (rows []row) {
	for _, k := range q.Kinds {
		w := api.Work{TimeShare: k.Share, Measured: k.Ended > 0, FailureRate: k.FailureRate, RunSeconds: k.MeanSeconds}
		name := textCell(k.Kind + suffixIf(k.Paused, "paused")) // not shortened: task names often differ only at their end
		rows = append(rows, row{nameCell(q.Name), name, numberCell(k.Running), numberCell(k.Started), timeShareCell(q, w), failureRateCell(w), runTimeCell(w)})
	}
	if more := q.KindsTotal - len(q.Kinds); more > 0 {
		none := durationCell(0, false)
		rows = append(rows, row{nameCell(q.Name), nameCell(fmt.Sprintf("(%d more)", more)), none, none, none, none, none})
	}
	return rows
}

// perCapsule returns a function that builds a row for each queue of each capsule by calling one. It skips nil rows.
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
	if c.Failing {
		now = "failing"
	} else if c.InFlight+c.Credit == 0 {
		now = "nothing asked for"
	}
	return row{nameCell(c.Name), nameCell(q.Name), numberCell(c.InFlight), numberCell(c.MaxRunning()), numberCell(c.Credit), numberCell(c.Delivered), textCell(cmp.Or(q.Why, now))}
}

func leaseRow(c *api.CapsuleStatus, q *api.CapsuleQueue) row {
	if q.Lease == "" {
		return nil
	}
	return row{
		nameCell(q.Name), nameCell(cmp.Or(q.LeaseHolder, "nobody")), numberCell(q.Fence), durationCell(q.LeaseAgeSeconds, q.LeaseHolder != ""), nameCell(c.Name),
		nameCell(strings.ReplaceAll(q.Lease, "_", " ")),
	}
}

func peerRows(o *api.Overview) (rows []row) {
	for _, p := range o.Status.Peers {
		role := "no app asks"
		if p.Failing {
			role = "failing"
		} else if p.Demand {
			role = "an app asks"
		}
		rows = append(rows, row{nameCell(p.Agent), nameCell(p.Capsule), numberCell(p.ConsumerPriority), nameCell(role), durationCell(p.AgeSeconds, true), textCell(strings.Join(p.Queues, ", "))})
	}
	return rows
}

// lines renders the table as aligned lines of text, starting with the header. It keeps only the rows that contain
// filter. column is the 1-based column to sort by, with the largest numbers first. If column is 0, the rows stay in the
// agent's order.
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
	heads := make(row, len(t.headers))
	for i, head := range t.headers {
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
