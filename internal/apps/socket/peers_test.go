package socket

import (
	"errors"
	"testing"

	"github.com/fairlead/fairlead/agent/api"
)

// Whose credentials cannot be read is on no list.
func TestAPeerThatIsNotKnown(t *testing.T) {
	unknown := peer{err: errors.New("why")}
	list := AllowList{UIDs: []uint32{0}}
	if refusal := list.check(unknown); refusal == nil || refusal.Code != api.CodeForbidden {
		t.Errorf("%v", refusal)
	}
	if refusal := (&AllowList{}).check(unknown); refusal != nil {
		t.Errorf("without a list: %v", refusal)
	}
}
