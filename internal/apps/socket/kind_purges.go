package socket

import (
	"context"
	"encoding/json"

	"github.com/fairlead/fairlead/agent/api"
)

// KindPurger removes the jobs of one kind. It is safe for concurrent use.
type KindPurger interface {
	// PurgeKind is like [Agent.Purge], but removes only the jobs of the given kind.
	PurgeKind(ctx context.Context, queue, kind string, key *string, most int, until uint64) (*api.Purged, error)
}

var errNoKindPurger = newError(api.CodeBadRequest, "this agent cannot remove jobs by kind")

// kindToCancel parses the "kind" field of a cancel request, and returns nil if the field is absent. It refuses null like
// an empty kind, because both probably come from an unset variable, and would cancel all of a tenant's jobs.
func (x *exchange) kindToCancel(field json.RawMessage) (*string, error) {
	if field == nil {
		return nil, nil
	}
	if x.KindPurger == nil { // such an Agent may ignore the kind
		return nil, errNoKindPurger
	}
	var text string
	if json.Unmarshal(field, &text) != nil {
		return nil, badRequest(`"kind" must be a string`)
	}
	kind, err := kindFilter(text)
	return &kind, err
}
