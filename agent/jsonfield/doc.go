// Package jsonfield finds one scalar in a JSON text without decoding the rest: [Find] walks along a path of names with dots between,
// such as tenant.id.
//
// # Guarantees
//
//   - In a JSON text it finds what a full decoder would, the first one when a name is there twice. A text that is no JSON has no field.
//   - Its work is proportional to the text, and its stack is bounded: it refuses a text that is nested deeper than [MaxDepth].
//
// # Non-guarantee
//
//   - A name with a dot in it, and an element of an array, cannot be reached.
package jsonfield
