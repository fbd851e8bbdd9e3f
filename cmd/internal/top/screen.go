package top

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/cmd/internal/plain"
)

// Model holds the state of the screen. Methods that change the state return an updated copy.
type Model struct {
	Colour bool   // whether to use colours
	View   int    // the selected table, as an index into Names
	Filter string // show only rows that contain this text, ignoring case

	overview   *api.Overview // nil until the first overview arrives
	receivedAt time.Time     // when overview arrived
	now        time.Time
	fetchErr   error // why the last refresh failed, or nil
	width      int
	height     int
	firstRow   int  // index of the first visible row
	sortColumn int  // 1-based; 0 means unsorted
	typing     bool // the user is editing the filter
}

// SetOverview returns the model updated with the overview o, which arrived at now. It clears any earlier fetch error.
func (m Model) SetOverview(o *api.Overview, now time.Time) Model {
	m.overview, m.receivedAt, m.now, m.fetchErr = o, now, now, nil
	return m
}

// SetError returns the model updated with err, the reason why fetching an overview failed. The previous overview stays on
// screen, marked as old.
func (m Model) SetError(err error, now time.Time) Model {
	m.fetchErr, m.now = err, now
	return m
}

// Resize returns the model updated with the terminal's size, in character cells.
func (m Model) Resize(width, height int) Model {
	m.width, m.height = max(width, 0), max(height, 0)
	return m
}

// Press handles a key press, given by a name such as "q" or "pgup". It returns the updated model, and whether the key
// quits the program.
func (m Model) Press(key string) (next Model, quit bool) {
	if key == "ctrl+c" {
		return m, true
	}
	if m.typing {
		return m.editFilter(key), false
	}
	switch key {
	case "q":
		return m, true
	case "esc":
		quit, m.Filter = m.Filter == "", ""
		return m, quit
	case "1", "2", "3", "4", "5", "6", "7":
		m.View, m.firstRow, m.sortColumn = int(key[0]-'1'), 0, 0
	case "tab", "right":
		m.View, m.firstRow, m.sortColumn = (m.View+1)%len(tables), 0, 0
	case "s":
		m.sortColumn = (m.sortColumn + 1) % (len(tables[m.View].headers) + 1)
	case "/":
		m.typing = true
	case "up":
		m.firstRow--
	case "down":
		m.firstRow++
	case "pgup":
		m.firstRow -= m.visibleRows()
	case "pgdown":
		m.firstRow += m.visibleRows()
	}
	m.firstRow = max(min(m.firstRow, len(m.rows())-m.visibleRows()), 0)
	return m, false
}

// editFilter handles a key press while the user is typing the filter, and returns the updated model.
func (m Model) editFilter(key string) Model {
	m.firstRow = 0
	switch text := []rune(key); {
	case key == "enter":
		m.typing = false
	case key == "esc":
		m.typing, m.Filter = false, ""
	case key == "backspace" && m.Filter != "":
		all := []rune(m.Filter)
		m.Filter = string(all[:len(all)-1])
	case len(text) == 1 && len(m.Filter) < 128:
		m.Filter += key
	}
	return m
}

// rows returns the rendered lines of the selected table, without the header line.
func (m *Model) rows() []string {
	if m.overview == nil {
		return nil
	}
	return tables[m.View].lines(m.overview, m.Filter, m.sortColumn)[1:]
}

// visibleRows returns the number of table rows that fit between the six lines at the top of the screen and the footer.
func (m *Model) visibleRows() int { return max(m.height-7, 1) }

// Screen renders the model as text, clipped to the terminal's width and height.
func (m Model) Screen() string {
	if m.width <= 0 || m.height <= 0 {
		return "" // the terminal's size is not known yet
	}
	lines := []string{m.title(), "", "waiting for the agent's first numbers…"}
	if m.overview != nil {
		verdict := "no tenant is noisy"
		if found := findings(m.overview); len(found) > 0 {
			verdict = m.paint(amber, strings.Join(found, " · "))
		}
		all := tables[m.View].lines(m.overview, m.Filter, m.sortColumn)
		first := 1 + max(min(m.firstRow, len(all)-1-m.visibleRows()), 0) // the table may have shrunk since the user scrolled
		lines = []string{m.title(), totals(m.overview), verdict, "", m.tabs(), m.paint(bold, all[0])}
		lines = append(lines, all[first:min(first+m.visibleRows(), len(all))]...)
	}
	lines = append(lines, make([]string, m.height)...)[:m.height]
	if m.height > 1 {
		lines[m.height-1] = "1-7 view · s sort · / filter · ↑↓ scroll · q quit"
	}
	for i := range lines {
		lines[i] = ansi.Truncate(lines[i], m.width, "…")
	}
	return strings.Join(lines, "\n")
}

// These are the ANSI codes of the text styles.
const (
	bold   = "1"
	red    = "31"
	green  = "32"
	amber  = "33"
	invert = "7"
)

func (m *Model) paint(style, text string) string {
	if !m.Colour || text == "" {
		return text
	}
	return "\x1b[" + style + "m" + text + "\x1b[0m"
}

func (m *Model) title() string {
	parts := []string{m.paint(bold, "fairlead top")}
	switch { // errors come first, because a narrow terminal cuts off the end
	case m.fetchErr != nil && m.overview == nil:
		parts = append(parts, m.paint(red, "no agent: "+plain.Text(m.fetchErr.Error())))
	case m.fetchErr != nil:
		old := m.paint(red, "reconnecting, this is "+plain.Seconds(m.now.Sub(m.receivedAt).Seconds())+" old")
		parts = append(parts, old, agentLine(m.overview.Status), plain.Text(m.fetchErr.Error()))
	case m.overview != nil:
		parts = append(parts, m.paint(green, "live"), agentLine(m.overview.Status))
	}
	return strings.Join(parts, " · ")
}

func agentLine(s *api.AgentStatus) string {
	broker := "NATS connected"
	if !s.Broker.Connected {
		broker = plain.Text("NATS is unreachable: " + s.Broker.LastError)
	}
	return fmt.Sprintf("agent %s, %s, up %s, %s", plain.Text(s.Agent), s.State, plain.Seconds(s.UptimeSeconds), broker)
}

// totals returns the summary line, with the job counts and the delivery rate summed over all queues.
func totals(o *api.Overview) string {
	var waiting, inFlight, dead uint64
	var rate, oldest float64
	for i := range o.Queues {
		q := &o.Queues[i]
		waiting, inFlight, dead, rate = waiting+q.Waiting, inFlight+q.InFlight, dead+q.Dead, rate+q.DeliveredPerSecond
		if q.Waiting+q.InFlight > 0 {
			oldest = max(oldest, q.OldestAgeSeconds)
		}
	}
	return fmt.Sprintf("%d waiting · %d in flight · %.1f delivered/s · oldest %s · %d dead",
		waiting, inFlight, rate, durationCell(oldest, waiting+inFlight > 0).text, dead)
}

// findings returns messages about what needs attention in o. They cover the overview's own problem, failing capsules,
// limits that hold back jobs, the kind and the tenants that disturb others, and the agent's warnings.
func findings(o *api.Overview) (list []string) {
	if o.Problem != "" {
		list = append(list, plain.Text(o.Problem))
	}
	for _, failing := range o.Status.DescribeFailing() {
		list = append(list, plain.Text(failing))
	}
	for i := range o.Queues {
		q := &o.Queues[i]
		if q.Culprit != nil {
			list = append(list, plain.Text(q.Name+": "+q.Culprit.Says))
		}
		if len(q.HeldBack) > 0 {
			list = append(list, plain.Text(q.Name+": "+q.HeldBack[0].Says))
		}
		if q.Noisy.Tenants == 0 {
			continue
		}
		share := fmt.Sprintf("%.0f%% of the deliveries", 100*q.Noisy.Share)
		if q.Noisy.Work.TimeShare > 0 {
			share = fmt.Sprintf("%.0f%% of the worker time, %s", 100*q.Noisy.Work.TimeShare, share)
		}
		said := fmt.Sprintf("%s: %s, %d waiting, %s (fair %.0f%%)", q.Name, nameNoisy(q), q.Noisy.Waiting, share, 100*q.Noisy.Fair)
		if q.Quiet.Deliveries > 0 {
			said += "; quiet tenants waited " + durationCell(q.Quiet.WaitedSeconds, true).text
		}
		list = append(list, plain.Text(said))
	}
	for _, warning := range o.Status.Warnings {
		list = append(list, plain.Text(warning))
	}
	return list
}

// nameNoisy says who is noisy. It names the first few tenants, and counts the others.
func nameNoisy(q *api.QueueOverview) string {
	const mostNamed = 3
	var names []string
	for _, t := range q.Tenants {
		if t.Noisy {
			names = append(names, plain.Key(t.Key))
		}
	}
	slices.Sort(names) // the order of their backlogs changes all the time
	names = names[:min(len(names), mostNamed)]
	switch others := q.Noisy.Tenants - len(names); {
	case len(names) == 0:
		return fmt.Sprintf("%d tenants are noisy", others)
	case others > 0:
		names = append(names, fmt.Sprint(others, " more"))
	case len(names) == 1:
		return names[0] + " is noisy"
	}
	return strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1] + " are noisy"
}

func (m *Model) tabs() string {
	tabs := ""
	for i, name := range Names() {
		switch name = fmt.Sprintf("%d %s", i+1, name); {
		case i != m.View:
			tabs += " " + name + " "
		case m.Colour:
			tabs += m.paint(invert, " "+name+" ")
		default:
			tabs += "[" + name + "]"
		}
	}
	if m.typing || m.Filter != "" {
		tabs += "  filter: " + plain.Text(m.Filter)
	}
	if m.typing {
		tabs += "_"
	}
	return tabs
}

// Print writes a summary and all tables to w once, without colours or clipping. It includes only the rows that contain
// filter, and omits empty tables.
func Print(w io.Writer, filter string, o *api.Overview) error {
	lines := append([]string{agentLine(o.Status), totals(o)}, findings(o)...)
	for _, t := range tables {
		if rows := t.lines(o, filter, 0); len(rows) > 1 {
			lines = append(append(lines, ""), rows...)
		}
	}
	_, err := io.WriteString(w, strings.Join(lines, "\n")+"\n")
	return err
}
