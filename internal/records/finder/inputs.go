package finder

import (
	"context"
	"fmt"

	"github.com/fairlead/fairlead/agent/api"
	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/core/history"
	"github.com/fairlead/fairlead/internal/records/tracker"
)

const noPayloadsNote = "the payloads of done jobs are not kept: to keep them, set history.max_payload on the queue"

// Input returns the payload and headers that the history keeps of an ended job that was just looked up. If it has none, input
// is nil, and why gives the reason.
func (f *Finder) Input(ctx context.Context, def *config.Queue, job *api.Job) (input *history.Input, why string, err error) {
	switch {
	case job.State == api.JobDead:
		return nil, "the job's dead letter was retried, removed or not kept", nil
	case job.State != api.JobDone:
		return nil, fmt.Sprintf("the job has ended as %s, and the history keeps only the payloads of done jobs", job.State), nil
	case def.KeptPayload() == 0:
		return nil, noPayloadsNote, nil
	}
	r, err := f.collect(ctx, def.Name, tracker.Query{Seq: job.Seq, Input: true, Max: 1})
	switch {
	case err != nil:
		return nil, "", err
	case len(r.Found) == 0 || !r.Found[0].Job.EnqueuedAt.Equal(job.EnqueuedAt): // a restored stream can reuse a sequence
		return nil, "the job has left the history", nil
	case r.Found[0].Input.Omitted != "":
		return nil, explainOmission(r.Found[0].Input), nil
	}
	return r.Found[0].Input, "", nil
}

func explainOmission(input *history.Input) string {
	switch input.Omitted {
	case history.TooLarge:
		return fmt.Sprintf("the payload had %d bytes, which was more than history.max_payload", input.Bytes)
	case history.NoRoom:
		return "the job's entry in the history would have exceeded half of the NATS server's max_payload"
	case history.NoMemory:
		return "the payload was left out to bound the leader's memory: too many jobs ended at once after a change of leader, or while the history was slow"
	case history.Unreadable:
		return "the leader could not read the job's message when the job ended"
	case history.NotRecorded:
		return "the job ended before history.max_payload was set, or a leader before 1.3.0 wrote its entry"
	}
	return fmt.Sprintf("the payload was not kept (%s)", input.Omitted) // a later release has written the entry
}
