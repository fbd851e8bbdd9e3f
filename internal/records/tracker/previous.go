package tracker

// previousResult has the confirmations without which an agent of 1.3.0 takes its leader for an older one.
type previousResult struct {
	Selected bool `json:"selected,omitempty"` // to Query.Delayed
	ByKind   bool `json:"by_kind,omitempty"`  // to Selection.Kind
	Reserved bool `json:"reserved,omitempty"` // to Query.Reserve
}
