package controls

import (
	"encoding/json"
	"errors"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/fairshare"
	"github.com/fairlead/fairlead/internal/base/names"
	"github.com/fairlead/fairlead/internal/nats/bucket"
)

const (
	pausePrefix  = "pause."
	weightPrefix = "weight."
	planPrefix   = "plan."
	// kindPrefix must not begin with pausePrefix, whose records name queues and tenants.
	kindPrefix = "kindpause."
	// schedulePrefix must not begin with "schedule." or "schedules.", which hold the progress of schedules.
	schedulePrefix = "schedulepause."
)

// Pause returns the name of the bucket record that pauses a queue, or one tenant in that queue. Pass a nil key for the
// whole queue, and an empty key for the jobs that have no tenant.
func Pause(queue string, key *string) string {
	if key == nil {
		return pausePrefix + queue
	}
	token, _ := names.EncodeKey(*key) // the socket refuses keys that cannot be encoded
	return pausePrefix + queue + "." + token
}

// Weight returns the name of the record that overrides a tenant's weight in a queue.
func Weight(queue, key string) string {
	return weightPrefix + strings.TrimPrefix(Pause(queue, &key), pausePrefix)
}

// Plan returns the name of the record that assigns a plan to a tenant in a queue.
func Plan(queue, key string) string {
	return planPrefix + strings.TrimPrefix(Pause(queue, &key), pausePrefix)
}

// Control is one setting made by an operator: a pause, a weight or a plan.
type Control struct {
	Queue  string
	Key    *string          // the tenant; nil for the whole queue, and for a kind
	Kind   string           // "" unless the control is the pause of a kind
	Weight fairshare.Weight // 0 unless the control is a weight
	Plan   string           // "" unless the control is a plan
	// schedule is the name of the paused schedule, or "". from says where that schedule was defined.
	schedule, from string
	// Said names the agent through which the control was last set, and the time by that agent's clock. It is zero if
	// that is unknown.
	api.Said
}

// value is the JSON content of the bucket record that stores a pause, a weight or a plan.
type value struct {
	Weight json.Number `json:"weight,omitempty"`
	Plan   string      `json:"plan,omitempty"`
	From   string      `json:"from,omitempty"` // where a paused schedule was defined
	api.Said
}

var (
	errName   = errors.New("a stored pause, weight or plan has an invalid name")
	errWeight = errors.New("the stored weight must be above 0 and at most 1000")
	errPlan   = errors.New("the stored plan assignment does not name a plan")
)

// decodeControl parses a control from its bucket record. It returns an error for an invalid record name, weight or
// plan. A pause is valid whatever its record contains.
func decodeControl(e bucket.Entry) (c Control, err error) {
	_, rest, _ := strings.Cut(e.Key, ".")
	queue, token, ofKey := strings.Cut(rest, ".") // names of queues have no dots
	isWeight, isPlan := strings.HasPrefix(e.Key, weightPrefix), strings.HasPrefix(e.Key, planPrefix)
	c.Queue = queue
	if strings.HasPrefix(e.Key, schedulePrefix) {
		var name string
		token, name, _ = strings.Cut(token, ".")
		c.schedule, _ = names.DecodeKey(name)
		if c.schedule == "" {
			return c, errName
		}
	}
	if strings.HasPrefix(e.Key, kindPrefix) {
		c.Kind = decodeKind(token)
		if c.Kind == "" {
			return c, errName
		}
	} else if ofKey {
		key, ok := names.DecodeKey(token)
		if c.Key = &key; !ok {
			return c, errName
		}
	}
	if queue == "" || (isWeight || isPlan) && !ofKey {
		return c, errName
	}
	var v value
	if json.Unmarshal(e.Value, &v) == nil {
		c.Said, c.from = v.Said, v.From
		c.Weight, _ = fairshare.ParseWeight(string(v.Weight))
	}
	if isPlan {
		if c.Plan = v.Plan; c.Plan == "" {
			return c, errPlan
		}
	}
	if !isWeight {
		c.Weight = 0
	} else if c.Weight == 0 {
		return c, errWeight
	}
	return c, nil
}
