package api

// Attributes holds optional properties that a publisher sets on a job, and that every view of the job shows. The types
// that describe a job embed it, so its fields appear directly in their JSON objects. The zero value means that no
// attribute is set.
//
// It has no fields yet. A job's id, kind and lock are fields of each type instead. A new field must be comparable, must
// be tagged omitempty, and needs a row in the table of package internal/attributes. Do not add methods, because every
// type that embeds Attributes would gain them.
type Attributes struct{}
