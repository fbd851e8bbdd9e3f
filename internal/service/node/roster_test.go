package node

import (
	"errors"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/apps/capsule"
)

type fakeMember struct {
	capsule.Seat
	closed bool
}

func readersOf(r *Roster[*fakeMember], queue string) (names []string) {
	for settings, c := range r.Readers(queue) {
		if c != nil {
			names = append(names, settings.Name)
		}
	}
	return names
}

func TestAFailedGrowClosesOnlyItsOwnSeats(t *testing.T) {
	made := map[string]*fakeMember{}
	factory := rosterFactory[*fakeMember]{
		NewMember: func(q config.Queue) (*fakeMember, error) {
			if q.Name == "broken" {
				return nil, errors.New("no seat")
			}
			made[q.Name] = &fakeMember{}
			return made[q.Name], nil
		},
		CloseMember: func(s *fakeMember) { s.closed = true },
	}
	r, err := new(Roster[*fakeMember]).Grow(&config.Config{Queues: []config.Queue{{Name: "old"}}}, factory)
	if err != nil {
		t.Fatal(err)
	}
	_, err = r.Grow(&config.Config{Queues: []config.Queue{{Name: "old"}, {Name: "new"}, {Name: "broken"}}}, factory)
	if err == nil || made["old"].closed || !made["new"].closed || r.Member("new") != nil || r.Member("old") != made["old"] {
		t.Errorf("error %v, old seat %+v, new seat %+v", err, made["old"], made["new"])
	}
}

func TestAdHocCapsulesLeaveEarlierRostersUnchanged(t *testing.T) {
	empty := new(Roster[*fakeMember])
	with := empty.WithAdHoc("a,b", new(capsule.Capsule), []config.Capsule{{Name: "a,b", Queues: []string{"a", "b"}}}, nil)
	without := with.WithoutAdHoc("a,b", nil)
	if got := readersOf(with, "b"); !slices.Equal(got, []string{"a,b"}) || len(with.AdHoc()) != 1 {
		t.Errorf("the readers are %q", got)
	}
	for _, r := range []*Roster[*fakeMember]{empty, without} {
		if r.CapsuleCount() != 0 || len(r.AdHoc()) != 0 || readersOf(r, "b") != nil {
			t.Errorf("%+v has the capsule", r)
		}
	}
}
