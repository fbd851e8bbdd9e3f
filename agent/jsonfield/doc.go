// Package jsonfield finds one scalar in a JSON text without decoding the rest: [Find] walks along a path of names with dots between,
// such as tenant.id. If that finds nothing, it reads the path as JSONPath, jq or a JSON Pointer would.
//
// # Guarantees
//
//   - In a JSON text it finds what a full decoder would, the first one when a name is there twice. A text that is no JSON has no field,
//     except that a byte order mark, NaN and Infinity are tolerated.
//   - Its work is proportional to the text, and its stack is bounded: it refuses a text that is nested deeper than [MaxDepth].
//
// # Non-guarantee
//
//   - Paths have no wildcards and no filters.
package jsonfield
