package queue

import (
	"strings"

	"github.com/fairlead/fairlead/config"
)

// OddPart returns which part of an irregular subject is at fault, "level" or "key". Call it only if the subject's
// [Address] has Odd set.
func OddPart(def *config.Queue, subject string) string {
	if class, _, _ := strings.Cut(subject, "."); AddressOf(def, class).Odd {
		return "level"
	}
	return "key"
}
