package journal

import (
	"fmt"
	"slices"
)

// requiredVersion marks a record whose features every reader must understand. Agents from before features existed refuse it by its
// number, and later ones by the names.
const requiredVersion = 2

// Features are the additions to the format that a leader uses.
type Features struct {
	Names []string
	// Required is true when ignoring them would break a promise. An agent that lacks one then refuses to lead.
	Required bool
}

// KnownFeatures returns the names of the features that this version understands.
func KnownFeatures() []string { return []string{FeatureIsolation, FeatureLocks} }

// Equal reports whether two values say the same.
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

// readFeatures returns the features of a record, or an error that wraps [ErrVersion] if this version must not act on it.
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
