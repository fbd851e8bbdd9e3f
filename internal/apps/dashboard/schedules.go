package dashboard

import (
	"context"
	"net/url"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
)

// maxSchedulesShown limits the number of schedules in one list.
const maxSchedulesShown = 50

// schedulePage is the JSON response of /schedules.
type schedulePage struct {
	Schedules []api.Schedule `json:"schedules"`
	More      bool           `json:"more,omitempty"`
}

// findSchedules answers /schedules?queue=, with the optional filters "key" and "text". Every visitor may see the result, so it
// has no payloads and no headers.
func (h *handler) findSchedules(ctx context.Context, def *config.Queue, query url.Values, _ visitor) (any, error) {
	var key *string
	if query.Has("key") {
		key = new(query.Get("key"))
		if err := checkKey(*key); err != nil {
			return nil, err
		}
	}
	found, more, err := h.Queues.SearchSchedules(ctx, def, key, query.Get("text"), maxSchedulesShown)
	for i := range found {
		found[i].Options, found[i].Data, found[i].DataBase64 = nil, nil, nil
	}
	return schedulePage{found, more}, err
}
