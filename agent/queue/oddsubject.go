package queue

import (
	"strings"

	"github.com/fairlead/fairlead/config"
)

// OddPart says which part makes a subject's [Address] odd: "level" or "key".
func OddPart(def *config.Queue, subject string) string {
	if class, _, _ := strings.Cut(subject, "."); AddressOf(def, class).Odd {
		return "level"
	}
	return "key"
}
