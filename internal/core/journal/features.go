package journal

import (
	"fmt"
	"slices"
)

// requiredVersion is the format version of a record whose features every reader must understand. Agents that predate
// features refuse such a record because of its version. Later agents refuse it if they do not know one of its features.
const requiredVersion = 2

// Features lists the extensions to the journal's format that a leader uses.
type Features struct {
	Names []string
	// Required is true if ignoring the features would break a guarantee. An agent that lacks one of them then refuses
	// to lead.
	Required bool
}

// FeatureCostBurst is the name of the journal feature for budgets with a cost_burst. An agent that ignores it loses no
// job, but lets a budget hold one period's amount.
const FeatureCostBurst = "cost_burst"

// FeaturePausedKinds is the name of the journal feature for paused kinds. It adds no operation, and only keeps agents
// that would start those jobs from leading.
const FeaturePausedKinds = "paused_kinds"

// FeaturePausedSchedules is the name of the journal feature for paused schedules. It adds no operation. Every leader
// requires it, which keeps agents before 1.3.0 from leading.
const FeaturePausedSchedules = "paused_schedules"

// FeatureRelease15 marks release 1.5. Each release has such a mark, which adds no operation. A leader requires the mark of the
// previous release, which keeps all earlier ones from leading.
const FeatureRelease15 = "release_1_5"

// KnownFeatures returns the names of the features that this version understands.
func KnownFeatures() []string {
	return []string{FeatureIsolation, FeatureLocks, FeatureCostBurst, FeaturePausedKinds, FeaturePausedSchedules, FeatureRelease15}
}

// Equal reports whether f and o have the same Required flag, and the same names in the same order.
func (f Features) Equal(o Features) bool {
	return f.Required == o.Required && slices.Equal(f.Names, o.Names)
}

func (f Features) version() int64 {
	if f.Required {
		return requiredVersion
	}
	return Version
}

func (f Features) append(b []byte) []byte {
	if len(f.Names) == 0 {
		return b
	}
	b = append(b, `,"features":[`...)
	for _, name := range f.Names {
		b = append(appendString(b, name), ',')
	}
	b[len(b)-1] = ']'
	return b
}

// readFeatures returns the features of a record, given its format version and its feature names. It returns an error
// that wraps [ErrVersion] if the record has a newer format, or requires a feature that this agent lacks.
func readFeatures(version int, names []string) (Features, error) {
	f := Features{Names: names, Required: version == requiredVersion}
	if version > requiredVersion || f.Required && len(names) == 0 {
		return f, fmt.Errorf("%w. This agent cannot read the new format (version %d): upgrade this agent", ErrVersion, version)
	}
	for _, name := range names {
		if f.Required && !slices.Contains(KnownFeatures(), name) {
			return f, fmt.Errorf("%w. This agent lacks the required feature %q: upgrade this agent", ErrVersion, name)
		}
	}
	return f, nil
}
