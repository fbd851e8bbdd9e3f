package socket

import (
	"encoding/json"
)

// kindToCancel parses the "kind" field of a cancel request, and returns nil if the field is absent. It refuses null like
// an empty kind, because both probably come from an unset variable, and would cancel all of a tenant's jobs.
func (x *exchange) kindToCancel(field json.RawMessage) (*string, error) {
	if field == nil {
		return nil, nil
	}
	var text string
	if json.Unmarshal(field, &text) != nil {
		return nil, badRequest(`"kind" must be a string`)
	}
	kind, err := kindFilter(text)
	return &kind, err
}
