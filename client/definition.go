package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/fairlead/fairlead/agent/api"
)

var (
	// ErrInvalidPayload means that a payload does not fit its [JobDefinition]. A publish has then sent nothing, and a
	// worker rejects the job. During the queue's unknown_kind_grace, the agent puts that job off instead.
	ErrInvalidPayload = errors.New("client: the payload is not valid")

	// ErrInvalidOutput means that a job's output does not fit its [JobDefinition], or was not stored. In a worker, it
	// fails the attempt.
	ErrInvalidOutput = errors.New("client: the output is not valid")

	// ErrJobFailed is wrapped by the error of [JobDefinition.Result] if the job has ended in a state other than done.
	ErrJobFailed = errors.New("client: the job did not succeed")
)

// JobDefinition ties a queue and a kind to the type of the payload, In, and the type of the output, Out. Use struct{}
// for a job that lacks either. Create a definition with [DefineJob]. It is safe for concurrent use.
//
// Both values are encoded with encoding/json, so unknown fields are ignored, and missing fields are zero. For further
// rules, give the type a method Validate() error. Both the sender and the receiver of a value call that method.
type JobDefinition[In, Out any] struct {
	queue, kind string
	client      *Client // nil selects the agent at FAIRLEAD_SOCKET
	retry       *Retry  // nil leaves retries to the queue
}

// DefineJob returns the definition of one kind of job. It uses the agent at FAIRLEAD_SOCKET, or at DefaultSocket.
func DefineJob[In, Out any](queue, kind string) JobDefinition[In, Out] {
	return JobDefinition[In, Out]{queue: queue, kind: kind}
}

// Queue returns the name of the definition's queue.
func (d JobDefinition[In, Out]) Queue() string { return d.queue }

// Kind returns the kind of the definition's jobs, which is its key in a [Mux].
func (d JobDefinition[In, Out]) Kind() string { return d.kind }

// WithClient returns a copy of the definition whose calls use the agent of c.
func (d JobDefinition[In, Out]) WithClient(c *Client) JobDefinition[In, Out] {
	d.client = c
	return d
}

// WithRetry returns a copy of the definition whose handlers retry failed jobs as r says. It panics if r.MaxAttempts is
// negative.
func (d JobDefinition[In, Out]) WithRetry(r Retry) JobDefinition[In, Out] {
	if r.MaxAttempts < 0 {
		panic(fmt.Sprintf("client: MaxAttempts of the kind %q is %d: use 0 or more", d.kind, r.MaxAttempts))
	}
	r.Backoff = slices.Clone(r.Backoff)
	d.retry = &r
	return d
}

// Publish validates payload, and stores it as [Client.Publish] does. The Data, Kind and ContentType of options must be
// empty, because the definition sets them.
func (d JobDefinition[In, Out]) Publish(ctx context.Context, payload In, options Message) (api.Published, error) {
	m, err := d.draft(payload, options)
	if err != nil {
		return api.Published{}, err
	}
	c, err := d.agent()
	if err != nil {
		return api.Published{}, err
	}
	return c.Publish(ctx, d.queue, m)
}

// BatchJob is one job for [JobDefinition.PublishBatch], with the arguments of [JobDefinition.Publish].
type BatchJob[In any] struct {
	Payload In
	Options Message
}

// PublishBatch stores jobs in one request, and returns a result for each, in order. A job that the agent refuses fails
// alone, so check each result's Error. If any payload is not valid, PublishBatch sends nothing. After an error of
// [Client.PublishBatch], it returns the results that it has received.
func (d JobDefinition[In, Out]) PublishBatch(ctx context.Context, jobs []BatchJob[In]) ([]api.BatchResult, error) {
	var lines bytes.Buffer
	for i := range jobs {
		m, err := d.draft(jobs[i].Payload, jobs[i].Options)
		if err == nil {
			err = m.writeBatchLine(&lines)
		}
		if err != nil {
			return nil, fmt.Errorf("jobs[%d]: %w", i, err)
		}
	}
	c, err := d.agent()
	if err != nil {
		return nil, err
	}
	results := make([]api.BatchResult, 0, len(jobs))
	err = c.PublishBatch(ctx, d.queue, &lines, func(line BatchLine) error {
		results = append(results, line.Result)
		return nil
	})
	return results, err
}

// Schedule validates payload as [JobDefinition.Publish] does, and sets a schedule for it as [Client.Schedule] does.
func (d JobDefinition[In, Out]) Schedule(ctx context.Context, name string, when When, payload In, options Message) (*api.Schedule, error) {
	m, err := d.draft(payload, options)
	if err != nil {
		return nil, err
	}
	c, err := d.agent()
	if err != nil {
		return nil, err
	}
	return c.Schedule(ctx, d.queue, name, when, m)
}

// agent returns the client for the definition's calls.
func (d JobDefinition[In, Out]) agent() (*Client, error) {
	if d.client == nil {
		return sharedClient()
	}
	return d.client, nil
}

// draft validates payload, and returns the message for an untyped publish of it.
func (d JobDefinition[In, Out]) draft(payload In, options Message) (Message, error) {
	if len(options.Data) > 0 || options.Kind != "" || options.ContentType != "" {
		return Message{}, errors.New("client: a job definition sets Data, Kind and ContentType itself: leave them empty")
	}
	data, err := encodeTyped(payload, decodeRequired)
	if err == nil {
		err = checkPayload(reflect.ValueOf(&payload))
	}
	if err != nil {
		return Message{}, fmt.Errorf("%w: %w", ErrInvalidPayload, err)
	}
	options.Data, options.Kind, options.ContentType = data, d.kind, "application/json"
	return options, nil
}

// Handle returns a Handler that passes each payload to handle, and stores the result as the job's output. It rejects a
// job whose payload is not valid, and treats a job of another kind as [Mux.Run] does. Pass the Handler to Work, or put
// it into a Mux beside others. A valid output is stored even if JSON changes it, and the change is logged.
func (d JobDefinition[In, Out]) Handle(handle func(ctx context.Context, m *Message, payload In) (Out, error)) Handler {
	return Mux{d.kind: func(ctx context.Context, m *Message) error {
		m.followRetry(d.retry)
		payload, err := decodePayload[In](m.Data)
		if err != nil {
			return rejectInvalid(fmt.Errorf("%w: %w", ErrInvalidPayload, err))
		}
		output, err := handle(ctx, m, payload)
		if err != nil {
			return err
		}
		data, err := encodeTyped(output, decodeOptional)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrInvalidOutput, err)
		}
		if loss := (lossCheck{hidden: m.warnOfHiddenFields}).find(reflect.ValueOf(&output)); loss != nil { // the work is done, and must not be repeated
			m.logger().Warn("client: a job's output is stored, but does not read back as it was", "queue", m.Queue, "seq", m.Seq, "change", loss)
		}
		return m.SetOutput(json.RawMessage(data))
	}}.Run
}

// Result blocks as [Client.Wait] does, and returns the job's output. The queue needs a history. Besides the errors of
// Wait, it returns errors that wrap [ErrJobFailed] or [ErrInvalidOutput].
func (d JobDefinition[In, Out]) Result(ctx context.Context, ref JobRef) (none Out, err error) {
	c, err := d.agent()
	if err != nil {
		return none, err
	}
	job, err := c.Wait(ctx, d.queue, ref)
	switch {
	case err != nil:
		return none, err
	case job.State != api.JobDone:
		return none, fmt.Errorf("%w: it is %s%s", ErrJobFailed, job.State, lastErrorSuffix(job))
	case job.Kind != "" && job.Kind != d.kind:
		return none, fmt.Errorf("%w: the job has the kind %q, not %q", ErrInvalidOutput, job.Kind, d.kind)
	case job.OutputDropped:
		return none, fmt.Errorf("%w: it was dropped, because it was too large or could not be sent", ErrInvalidOutput)
	}
	data := job.Output
	if len(data) == 0 {
		data = []byte("null")
	}
	output, err := decodeOptional[Out](data)
	if err == nil {
		return output, nil
	}
	if len(job.Output) == 0 {
		err = errors.New("the job has none: check that its queue has a history")
	}
	return none, fmt.Errorf("%w: %w", ErrInvalidOutput, err)
}

// lastErrorSuffix returns the error of a job's last attempt after a colon, or "" if there is none.
func lastErrorSuffix(job *api.Job) string {
	if n := len(job.Attempts); n > 0 && job.Attempts[n-1].Error != "" {
		return ": " + job.Attempts[n-1].Error
	}
	return ""
}
