package socket

import (
	"encoding/json"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/parse"
)

// A program that writes a row of an outbox cannot ask for the queue's levels and plans. So it marks the values that depend on
// them, and the agent resolves those here.

// maxRelativePriority bounds the priorities of api.ScaleRelative on both sides.
const maxRelativePriority = 100

// resolveMarks applies the marked values of a batch line to the draft, and removes them from the line.
func (d *draft) resolveMarks(m *lineFields) error {
	if m.PriorityScale != "" {
		if err := d.setScaledPriority(m.PriorityScale, m.Priority); err != nil {
			return err
		}
		m.Priority = nil
	}
	if m.PlanOptional {
		name, err := scalarText("plan", m.Plan)
		if err != nil {
			return err
		}
		d.Plan, _ = parsePlan(d.queue, name) // a queue that lacks the plan takes the job without it
		m.Plan = nil
	}
	return nil
}

func (d *draft) setScaledPriority(scale api.PriorityScale, raw json.RawMessage) error {
	text, err := scalarText("priority", raw)
	if err != nil {
		return err
	}
	priority, err := parse.Int(text)
	if err != nil {
		return badRequest("the priority %.32q is not valid with a priority_scale: use a whole number", text)
	}
	last := int64(d.queue.Levels - 1)
	nearest := min(max(priority, 0), last)
	switch scale {
	case api.ScaleNearest:
		d.Level, d.lacksLevel = int(nearest), nearest != priority
	case api.ScaleReversed:
		d.Level, d.lacksLevel = int(last-nearest), nearest != priority
	case api.ScaleRelative:
		d.Level = relativeLevel(d.queue, int(min(max(priority, -maxRelativePriority), maxRelativePriority)))
		d.lacksLevel = priority != 0 && d.Level == d.queue.DefaultPriority
	default:
		return badRequest("the priority_scale %.32q is not valid: use %s, %s or %s", scale, api.ScaleNearest, api.ScaleReversed, api.ScaleRelative)
	}
	return nil
}

// relativeLevel spreads the positive priorities evenly over the levels above the queue's default, and the negative ones over
// the levels below it. The Django backend applies the same rule to a direct publish.
func relativeLevel(q *config.Queue, priority int) int {
	steps := func(distance, room int) int { return (distance*room + maxRelativePriority - 1) / maxRelativePriority }
	if priority > 0 {
		return q.DefaultPriority - steps(priority, q.DefaultPriority)
	}
	return q.DefaultPriority + steps(-priority, q.Levels-1-q.DefaultPriority)
}

// warnMissingLevel logs a warning if the queue has no level for a scaled priority. The publisher could not find that out.
func (x *exchange) warnMissingLevel(d *draft) {
	if d.lacksLevel {
		x.throttled.Warn("queue "+x.queue.Name+" has no level for a job's priority, so the job gets the nearest one: raise priority_levels",
			"queue", x.queue.Name, "kind", d.Kind, "level", d.Level)
	}
}
