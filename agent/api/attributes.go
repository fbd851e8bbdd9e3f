package api

// Attributes is the place for optional job properties that a publisher sets and that every description of the job
// shows. The API types that describe a job embed it, so its fields appear directly in their JSON objects. The zero
// value means that no attribute is set.
//
// Attributes has no fields yet. A job's id, kind and lock are declared separately in each of those types. A new field
// must be comparable, must be tagged omitempty, and needs a row in the table of package internal/attributes. Do not add
// methods, because every type that embeds Attributes would gain them.
type Attributes struct{}
