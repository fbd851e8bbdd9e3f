// Package apitest loads docs/openapi.yaml, so that tests can compare it with the handlers, the response types and the
// responses of real agents.
//
// # Guarantees
//
//   - [Document.Check] accepts a response only if the document lists its operation, status and content type, and the
//     body matches the schema. It also rejects fields that the schema of a successful response does not list. Clients
//     are asked to ignore such fields, but the document must be complete.
//   - [Open] returns an error for a reference that cannot be resolved.
//
// # Non-guarantees
//
// The package is not a general OpenAPI validator. It reads only the parts that this project's document uses.
package apitest
