package dashboard

import (
	"context"
	"net/url"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/taskpayload"
)

// keptPayload is the JSON response of /kept. It tells the page what a rerun of a done job would do, without the payload itself.
type keptPayload struct {
	Missing string `json:"missing,omitempty"` // why the history does not keep the payload
	Celery  bool   `json:"celery,omitempty"`
}

// findKeptPayload answers /kept?queue=&seq= for an operator.
func (h *handler) findKeptPayload(ctx context.Context, def *config.Queue, query url.Values, who visitor) (any, error) {
	if !who.operator {
		return nil, forbidden("only an operator can ask about payloads")
	}
	list, err := h.findOne(ctx, def.Name, query.Get("seq"))
	if err != nil {
		return nil, err
	}
	if len(list.Jobs) == 0 {
		return keptPayload{Missing: list.Note}, nil
	}
	content, why, err := h.Queues.EndedContent(ctx, def, &list.Jobs[0])
	return keptPayload{Missing: why, Celery: content != nil && taskpayload.IsCelery(content.Payload())}, err
}
