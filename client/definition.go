package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"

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
}

// DefineJob returns the definition of one kind of job. It uses the agent at FAIRLEAD_SOCKET, or at DefaultSocket.
func DefineJob[In, Out any](queue, kind string) JobDefinition[In, Out] {
	return JobDefinition[In, Out]{queue: queue, kind: kind}
}

// Queue returns the name of the definition's queue.
func (d JobDefinition[In, Out]) Queue() string { return d.queue }

// Kind returns the kind of the definition's jobs, which is its key in a [Mux].
func (d JobDefinition[In, Out]) Kind() string { return d.kind }

// WithClient returns a copy of the definition whose Publish and Result use the agent of c.
func (d JobDefinition[In, Out]) WithClient(c *Client) JobDefinition[In, Out] {
	d.client = c
	return d
}

// Publish validates payload, and stores it as [Client.Publish] does. The Data, Kind and ContentType of options must be
// empty, because the definition sets them.
func (d JobDefinition[In, Out]) Publish(ctx context.Context, payload In, options Message) (api.Published, error) {
	if len(options.Data) > 0 || options.Kind != "" || options.ContentType != "" {
		return api.Published{}, errors.New("client: a job definition sets Data, Kind and ContentType itself: leave them empty")
	}
	data, err := encodeTyped(payload, decodeRequired)
	if err == nil {
		err = lossCheck{}.find(reflect.ValueOf(&payload))
	}
	if err != nil {
		return api.Published{}, fmt.Errorf("%w: %w", ErrInvalidPayload, err)
	}
	options.Data, options.Kind, options.ContentType = data, d.kind, "application/json"
	if d.client == nil {
		return Publish(ctx, d.queue, options)
	}
	return d.client.Publish(ctx, d.queue, options)
}

// Handle returns a Handler that passes each payload to handle, and stores the result as the job's output. It rejects a
// job whose payload is not valid, and treats a job of another kind as [Mux.Run] does. Pass the Handler to Work, or put
// it into a Mux beside others. A valid output is stored even if JSON changes it, and the change is logged.
func (d JobDefinition[In, Out]) Handle(handle func(ctx context.Context, m *Message, payload In) (Out, error)) Handler {
	return Mux{d.kind: func(ctx context.Context, m *Message) error {
		payload, err := decodeRequired[In](m.Data)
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
		if loss := (lossCheck{}).find(reflect.ValueOf(&output)); loss != nil { // the work is done, and must not be repeated
			m.logger().Warn("client: a job's output is stored, but does not read back as it was", "queue", m.Queue, "seq", m.Seq, "change", loss)
		}
		return m.SetOutput(json.RawMessage(data))
	}}.Run
}

// Result blocks as [Client.Wait] does, and returns the job's output. The queue needs a history. Besides the errors of
// Wait, it returns errors that wrap [ErrJobFailed] or [ErrInvalidOutput].
func (d JobDefinition[In, Out]) Result(ctx context.Context, ref JobRef) (none Out, err error) {
	wait := Wait
	if d.client != nil {
		wait = d.client.Wait
	}
	job, err := wait(ctx, d.queue, ref)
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
