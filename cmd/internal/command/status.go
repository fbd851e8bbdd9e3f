package command

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/client"
	"github.com/fairlead/fairlead/config"
)

func (a *app) statusCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "status",
		Short: "Show the status of this agent, its capsules (lists of queues) and the other agents",
		Example: `  fairlead status
  fairlead status -o json | jq .broker.connected
  fairlead status --fail-on-warning >/dev/null     # for cron or a timer`,
		Args: cobra.NoArgs,
	}
	var shown *api.AgentStatus
	setQuery(a, command, a.addSocketFlag(command), func(ctx context.Context, c *client.Client, _ []string) (statusWithAdvice, error) {
		s, err := c.Status(ctx)
		shown = s
		if err != nil || !s.Broker.Connected || command.Flag("output").Value.String() == "json" {
			return statusWithAdvice{AgentStatus: s}, err
		}
		return statusWithAdvice{s, fetchQueueAdvice(ctx, c)}, nil
	}, printStatus)
	addFailOnWarningFlag(command, &shown)
	return command
}

// statusWithAdvice is an agent's status together with the advice messages of its queues. Only the text output shows the
// advice.
type statusWithAdvice struct {
	*api.AgentStatus
	advice []string
}

// fetchQueueAdvice returns the advice messages of the agent's queues. It returns nil if the request fails or takes more
// than a second, because "fairlead status" is needed most when the queues' leaders cannot answer.
func fetchQueueAdvice(ctx context.Context, c *client.Client) (advice []string) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	list, err := c.Queues(ctx)
	if err != nil {
		return nil
	}
	for _, q := range list.Queues {
		if q.Advice != "" {
			advice = append(advice, "queue "+q.Name+": "+q.Advice)
		}
	}
	return advice
}

func printStatus(w io.Writer, s statusWithAdvice) {
	t := newTable(w, "agent", fmt.Sprintf("%s, %s, up %s, version %s, pid %d", s.Agent, s.State, formatSeconds(s.UptimeSeconds), s.Version, s.PID))
	t.row("broker", brokerLine(&s.Broker))
	for _, d := range s.Durability {
		t.row("store", countOf(len(d.Queues), "queue")+" ("+joinFirstFew(d.Queues)+"): "+d.Says)
	}
	for i := range s.Subscriptions {
		t.row("events", s.Subscriptions[i].Queue+": "+subscriptionLine(&s.Subscriptions[i]))
	}
	if s.Outbox != nil {
		t.row("outbox", outboxLine(s.Outbox))
	}
	for _, warning := range warningsOf(s.AgentStatus) {
		t.row("warning", warning)
	}
	for _, advice := range s.advice {
		t.row("advice", advice)
	}
	t.flush()
	fmt.Fprintln(w)
	t = newTable(w, "CAPSULE", "CONCURRENCY", "IN FLIGHT", "CREDIT", "DELIVERED", "TAKES", "EMPTY", "QUEUES")
	for i := range s.Capsules {
		c := &s.Capsules[i]
		t.row(c.Name, c.MaxRunning(), c.InFlight, c.Credit, c.Delivered, c.Takes, c.EmptyTakes, capsuleQueues(c))
	}
	t.flush()
	printIdleReasons(w, s.Capsules)
	printLeaders(w, s.Capsules)
	if len(s.Peers) == 0 {
		return
	}
	fmt.Fprintln(w)
	t = newTable(w, "PEER", "CAPSULE", "PRIORITY", "DEMAND", "HEARD", "QUEUES")
	for _, p := range s.Peers {
		heard := time.Duration(p.AgeSeconds * float64(time.Second)).Round(100 * time.Millisecond)
		t.row(p.Agent, p.Capsule, p.ConsumerPriority, yesNo(p.Demand), heard.String()+" ago", strings.Join(p.Queues, ", "))
	}
	t.flush()
}

// joinFirstFew joins the first five names with commas, and adds an ellipsis if there are more.
func joinFirstFew(names []string) string {
	const most = 5
	if len(names) > most {
		return strings.Join(names[:most], ", ") + ", …"
	}
	return strings.Join(names, ", ")
}

// brokerLine formats the state of the agent's NATS connection as one line.
func brokerLine(b *api.BrokerStatus) string {
	var s strings.Builder
	if b.Connected {
		s.WriteString("connected")
	} else {
		s.WriteString("not connected")
	}
	if b.Embedded {
		s.WriteString(", embedded")
	}
	if b.URL != "" {
		s.WriteString(", " + b.URL)
	}
	if b.Server != "" {
		s.WriteString(", " + b.Server)
	}
	if b.Reconnects > 0 {
		fmt.Fprintf(&s, ", reconnected %d×", b.Reconnects)
	}
	if !b.Connected && b.LastError != "" {
		s.WriteString(": " + b.LastError)
	}
	return s.String()
}

// capsuleQueues formats a capsule's queues in the order in which they are served, such as "high > low (paused)", or
// "mail, reports (in turns)". Any unusual state follows the queue's name in parentheses.
func capsuleQueues(c *api.CapsuleStatus) string {
	names := make([]string, len(c.Queues))
	for i, q := range c.Queues {
		var notes []string
		if q.Paused {
			notes = append(notes, "paused")
		}
		if q.PausedKeys > 0 {
			notes = append(notes, countOf(q.PausedKeys, "tenant")+" paused")
		}
		if q.PausedKinds > 0 {
			notes = append(notes, countOf(q.PausedKinds, "kind")+" paused")
		}
		if q.BacksOff {
			notes = append(notes, "backs off")
		}
		if q.Lease != "" {
			notes = append(notes, "lease: "+leaseNote(&q))
		}
		names[i] = q.Name
		if len(notes) > 0 {
			names[i] += " (" + strings.Join(notes, ", ") + ")"
		}
	}
	if c.Order == config.OrderTurns && len(names) > 1 {
		return strings.Join(names, ", ") + " (in turns)"
	}
	return strings.Join(names, " > ")
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// leaseNote describes a capsule's state in the lease of a queue with a single active consumer. If the capsule holds the
// lease, it adds the fencing token and the lease's age.
func leaseNote(q *api.CapsuleQueue) string {
	if q.Lease != api.LeaseHolder && q.Lease != api.LeaseHandingOver {
		return strings.ReplaceAll(q.Lease, "_", " ")
	}
	return fmt.Sprintf("%s, fence %d, for %s", strings.ReplaceAll(q.Lease, "_", " "), q.Fence, formatSeconds(q.LeaseAgeSeconds))
}

// printLeaders prints a table of the capsules' queues and the agent that leads each one.
func printLeaders(w io.Writer, capsules []api.CapsuleStatus) {
	fmt.Fprintln(w)
	t := newTable(w, "QUEUE", "LED BY")
	seen := map[string]bool{}
	for _, c := range capsules {
		for _, q := range c.Queues {
			if !seen[q.Name] {
				seen[q.Name] = true
				t.row(q.Name, cmp.Or(q.Leader, "nobody"))
			}
		}
	}
	t.flush()
}

// printIdleReasons prints a table of the queues that a capsule is not serving, with the reason for each. It prints
// nothing if there are none.
func printIdleReasons(w io.Writer, capsules []api.CapsuleStatus) {
	var lines [][]any
	for _, c := range capsules {
		for _, q := range c.Queues {
			if q.Why != "" {
				lines = append(lines, []any{c.Name, q.Name, q.Why})
			}
		}
	}
	if len(lines) == 0 {
		return
	}
	fmt.Fprintln(w)
	t := newTable(w, "CAPSULE", "QUEUE", "NOT SERVING BECAUSE")
	for _, line := range lines {
		t.row(line...)
	}
	t.flush()
}
