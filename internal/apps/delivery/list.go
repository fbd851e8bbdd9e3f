package delivery

import (
	"slices"

	"github.com/fairlead/fairlead/agent/api"
)

// maxMistakes is how many invalid settlements of a list get an explanation. It keeps the response near the request's size.
const maxMistakes = 100

// Listed is one settlement of an app's list, as far as it could be decoded.
type Listed struct {
	api.Settlement
	TooLarge string // the field that the decoder has left out, as in [api.SettleResult.Dropped]
	Err      error  // why the settlement could not be decoded
}

// ReadEach is like [Read], but no settlement costs the others, which may belong to other tenants. It drops a progress that is
// too large, and an invalid settlement will get the status invalid. It fails only if no settlement is valid.
func ReadEach(list []Listed) ([]Settlement, error) {
	all := make([]Settlement, len(list))
	var first error
	invalid := 0
	for i := range list {
		var err error
		if all[i], err = list[i].parse(); err == nil {
			continue
		}
		all[i] = Settlement{token: list[i].Token, invalid: true}
		if invalid++; invalid <= maxMistakes {
			all[i].mistake = err.Error()
		}
		if first == nil {
			first = refuseList(i, err)
		}
	}
	if invalid == len(list) {
		return nil, first
	}
	return all, nil
}

// HasInvalid reports whether a settlement of the list will get the status invalid.
func HasInvalid(list []Settlement) bool {
	return slices.ContainsFunc(list, func(s Settlement) bool { return s.invalid })
}

func (l *Listed) parse() (Settlement, error) {
	if l.Err != nil {
		return Settlement{}, l.Err
	}
	a, tooLarge := l.Settlement, l.TooLarge
	if len(a.Progress) > api.MaxProgress {
		a.Progress, tooLarge = "", api.DroppedProgress
	}
	if tooLarge == api.DroppedOutput {
		a.Output, a.OutputDropped = "", true
	}
	s, err := parseSettlement(&a)
	s.tooLarge = tooLarge
	return s, err
}
