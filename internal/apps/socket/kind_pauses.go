package socket

import (
	"github.com/fairlead/fairlead/internal/nats/headers"
)

// handlePauseKind stops the delivery of the kind of job that the path names.
func (x *exchange) handlePauseKind() (any, error) {
	kind, err := x.pausableKind()
	if err != nil {
		return nil, err
	}
	ctx, err := x.contextWithReason()
	if err != nil {
		return nil, err
	}
	return x.Admin.PauseKind(ctx, x.queue.Name, kind)
}

// handleResumeKind lifts the pause of the kind of job that the path names.
func (x *exchange) handleResumeKind() (any, error) {
	kind, err := x.pausableKind()
	if err != nil {
		return nil, err
	}
	return x.Admin.ResumeKind(x.r.Context(), x.queue.Name, kind)
}

// pausableKind returns the kind in the path. It refuses a kind that no job can have.
func (x *exchange) pausableKind() (string, error) {
	kind, err := headers.ParseKind(x.names[1])
	switch {
	case err != nil:
		return "", badRequest("%v", err)
	case kind != x.names[1]:
		return "", badRequest("the kind %.140q begins or ends with white space, so it would match no job", x.names[1])
	}
	return kind, nil
}
