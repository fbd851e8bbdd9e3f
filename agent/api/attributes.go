package api

// Attributes has no fields, and nothing reads it. It exists because released types embed it.
type Attributes struct{}
