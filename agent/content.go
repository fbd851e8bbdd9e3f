package agent

import (
	"context"

	"github.com/fairlead/fairlead/agent/api"
)

func (e engine) Content(ctx context.Context, job *api.Job) (*api.Content, error) {
	def, _ := e.followed(job.Queue)
	c, err := e.client.Content(ctx, &def, job)
	return c, brokerError(err)
}
