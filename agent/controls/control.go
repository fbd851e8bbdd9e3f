package controls

import (
	"encoding/json"
	"errors"
	"strings"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/agent/broker/bucket"
	"github.com/fairlead/fairlead/agent/broker/names"
	"github.com/fairlead/fairlead/fairshare"
)

const (
	pausePrefix  = "pause."
	weightPrefix = "weight."
	planPrefix   = "plan."
)

// Pause names the record of a queue's pause or, with a key, of a tenant's: "" are the messages without a key.
func Pause(queue string, key *string) string {
	if key == nil {
		return pausePrefix + queue
	}
	token, _ := names.EncodeKey(*key) // the socket refuses keys that cannot be encoded
	return pausePrefix + queue + "." + token
}

// Weight names the record of a tenant's weight.
func Weight(queue, key string) string {
	return weightPrefix + strings.TrimPrefix(Pause(queue, &key), pausePrefix)
}

// Plan names the record of a tenant's plan.
func Plan(queue, key string) string {
	return planPrefix + strings.TrimPrefix(Pause(queue, &key), pausePrefix)
}

// Control is a thing that is set: a pause, a weight or a plan.
type Control struct {
	Queue    string
	Key      *string          // nil: the whole queue
	Weight   fairshare.Weight // 0 unless it is a weight
	Plan     string           // "" unless it is a plan
	api.Said                  // through which agent it was set last, and when by that agent's clock; zero is unknown
}

// value is what a record holds.
type value struct {
	Weight json.Number `json:"weight,omitempty"`
	Plan   string      `json:"plan,omitempty"`
	api.Said
}

var (
	errName   = errors.New("a stored pause, weight or plan has an invalid name")
	errWeight = errors.New("the stored weight must be above 0 and at most 1000")
	errPlan   = errors.New("the stored plan assignment does not name a plan")
)

// decodeControl reads a record. A pause is one whatever its record holds; a weight or a plan that cannot be used is an error.
func decodeControl(e bucket.Entry) (c Control, err error) {
	_, rest, _ := strings.Cut(e.Key, ".")
	queue, token, ofKey := strings.Cut(rest, ".") // names of queues have no dots
	isWeight, isPlan := strings.HasPrefix(e.Key, weightPrefix), strings.HasPrefix(e.Key, planPrefix)
	c.Queue = queue
	if ofKey {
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
		c.Said = v.Said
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
