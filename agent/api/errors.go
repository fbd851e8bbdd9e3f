package api

import (
	"cmp"
	"net/http"
)

// Code is a machine-readable identifier of an API error.
type Code string

// The error codes of the socket API.
const (
	CodeUnknownQueue     Code = "unknown_queue"
	CodeUnknownCapsule   Code = "unknown_capsule"
	CodeUnknownSession   Code = "unknown_session"
	CodeUnknownToken     Code = "unknown"
	CodeUnknownHandle    Code = "unknown_handle" // no delayed job has this handle
	CodeUnknownJob       Code = "unknown_job"
	CodeUnknownSchedule  Code = "unknown_schedule"
	CodeFileSchedule     Code = "schedule_in_config" // the configuration file has a schedule of this name
	CodePriority         Code = "priority_out_of_range"
	CodeInvalidKey       Code = "invalid_key"
	CodeInvalidWeight    Code = "invalid_weight"
	CodeInvalidHeader    Code = "invalid_header"
	CodeBadRequest       Code = "bad_request"
	CodeNeedsFairShare   Code = "needs_fair_share" // the queue does not schedule tenants separately
	CodeNeedsSteps       Code = "needs_steps"      // the queue lacks the steps setting
	CodePayloadTooLarge  Code = "payload_too_large"
	CodeQueueFull        Code = "queue_full"
	CodeBroker           Code = "broker_unavailable"
	CodeOutcomeUnknown   Code = "outcome_unknown"
	CodeReplaced         Code = "replaced"       // a newer job with the same id has replaced the dead letter
	CodeStepsDeleted     Code = "steps_deleted"  // the dead letter's steps were deleted to make room, so only a restart can retry it
	CodeWaitTimedOut     Code = "wait_timed_out" // a signal came too late
	CodeJobDelayed       Code = "job_delayed"    // the job has not entered its queue yet
	CodeAmbiguousID      Code = "ambiguous_id"   // several unfinished jobs have the id
	CodeNotRerunnable    Code = "not_rerunnable" // the job is not done, lacks its payload, or would not run once more
	CodeNotFound         Code = "not_found"
	CodeMethodNotAllowed Code = "method_not_allowed"
	CodeOverloaded       Code = "overloaded" // the agent has reached one of its own limits
	CodeForbidden        Code = "forbidden"  // the peer's credentials are not on the allow list
	CodeInternal         Code = "internal"
)

// statuses maps error codes to HTTP status codes. Any other error code maps to 500.
var statuses = map[Code]int{
	CodeUnknownQueue: 404, CodeUnknownCapsule: 404, CodeUnknownToken: 404, CodeUnknownHandle: 404, CodeUnknownJob: 404, CodeNotFound: 404,
	CodeUnknownSession: 409, CodeNeedsFairShare: 409, CodeNeedsSteps: 409, CodeReplaced: 409, CodeStepsDeleted: 409,
	CodePriority: 400, CodeInvalidKey: 400, CodeInvalidWeight: 400, CodeInvalidHeader: 400, CodeBadRequest: 400,
	CodePayloadTooLarge: 413, CodeQueueFull: 429, CodeBroker: 503, CodeOverloaded: 503, CodeOutcomeUnknown: 504,
	CodeUnknownSchedule: 404, CodeFileSchedule: 409, CodeWaitTimedOut: 409, CodeJobDelayed: 409, CodeAmbiguousID: 409, CodeNotRerunnable: 409,
	// A call about one delivery fails with the delivery's status as its code.
	Code(StatusAlreadySettled): 409, Code(StatusExpired): 409, Code(StatusLeaseLost): 409, Code(StatusCancelled): 409, Code(StatusUnavailable): 409,
	CodeMethodNotAllowed: 405, CodeForbidden: 403,
}

// HTTPStatus returns the HTTP status code for the error code c.
func (c Code) HTTPStatus() int { return cmp.Or(statuses[c], http.StatusInternalServerError) }

// Error is an error that the socket API returns. Message explains what to do about it.
type Error struct {
	Code    Code   `json:"code"`
	Message string `json:"message"`
	Reason  string `json:"reason,omitempty"` // for queue_full, the limit that was reached; for broker_unavailable, store_full, bucket_full or ""
}

// Error returns the error's code and message, in the form "code: message".
func (e *Error) Error() string { return string(e.Code) + ": " + e.Message }

// ErrorBody is the body of every error response.
type ErrorBody struct {
	Error *Error `json:"error"`
}
