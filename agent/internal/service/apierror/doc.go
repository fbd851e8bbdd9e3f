// Package apierror translates the errors of the broker into the errors that the API returns, with a code and advice.
//
// # Guarantees
//
//   - A write that NATS did not answer gets the code outcome_unknown. The message says whether the call can be repeated.
//   - The code queue_full always names a limit of one queue. A full store gets the code of broker errors.
//
// # Non-guarantees
//
//   - [Broker] reports an error that it does not recognise as a lost connection, and adds the original text.
package apierror
