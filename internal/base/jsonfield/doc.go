// Package jsonfield finds one scalar in a JSON text without decoding the rest. [Find] follows a path of field names
// that are separated by dots, such as tenant.id. If that finds nothing, it interprets the path as JSONPath, jq or JSON
// Pointer syntax.
//
// # Guarantees
//
//   - In valid JSON, Find returns the same value as a full decoder. If a name occurs twice, it uses the first
//     occurrence. Invalid JSON has no fields, except that a byte order mark, NaN and Infinity are tolerated.
//   - The work is proportional to the length of the text, and the stack is bounded: Find refuses a text that is nested
//     deeper than [MaxDepth].
//
// # Non-guarantee
//
//   - Paths have no wildcards and no filters.
package jsonfield
