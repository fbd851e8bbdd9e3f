package socket

import "github.com/fairlead/fairlead/agent/api"

// setOnce stores the token of the publish. It is not among the job's headers, so it does not count against their limits.
func (d *draft) setOnce(value string) error {
	if d.Once != "" {
		return invalidHeader("header %q is given twice, with different capitalisation", api.OnceHeader)
	}
	d.Once = value
	return checkText("header "+api.OnceHeader, value, api.MaxOnce)
}

// checkOnce returns an error if the publish has a token that the agent could not honour.
func (d *draft) checkOnce() error {
	switch {
	case d.Once == "":
	case d.ID == "": // the message of a job without an id is deleted early, and a restarted NATS would forget the token
		return badRequest("the header %s needs a job with an id: add an id", api.OnceHeader)
	case d.Replace:
		return badRequest("a job cannot have both the header %s and the replace option: remove one of them", api.OnceHeader)
	}
	return nil
}
