package roster

import (
	"errors"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/agent/capsule"
	"github.com/fairlead/fairlead/config"
)

type fakeSeat struct {
	capsule.Seat
	closed bool
}

func readersOf(r *Roster[*fakeSeat], queue string) (names []string) {
	for settings, c := range r.Readers(queue) {
		if c != nil {
			names = append(names, settings.Name)
		}
	}
	return names
}

func TestAFailedGrowClosesOnlyItsOwnSeats(t *testing.T) {
	made := map[string]*fakeSeat{}
	factory := Factory[*fakeSeat]{
		NewSeat: func(q config.Queue) (*fakeSeat, error) {
			if q.Name == "broken" {
				return nil, errors.New("no seat")
			}
			made[q.Name] = &fakeSeat{}
			return made[q.Name], nil
		},
		CloseSeat: func(s *fakeSeat) { s.closed = true },
	}
	r, err := new(Roster[*fakeSeat]).Grow(&config.Config{Queues: []config.Queue{{Name: "old"}}}, factory)
	if err != nil {
		t.Fatal(err)
	}
	_, err = r.Grow(&config.Config{Queues: []config.Queue{{Name: "old"}, {Name: "new"}, {Name: "broken"}}}, factory)
	if err == nil || made["old"].closed || !made["new"].closed || r.Seat("new") != nil || r.Seat("old") != made["old"] {
		t.Errorf("error %v, old seat %+v, new seat %+v", err, made["old"], made["new"])
	}
}

func TestAdHocCapsulesLeaveEarlierRostersUnchanged(t *testing.T) {
	empty := new(Roster[*fakeSeat])
	with := empty.WithAdHoc("a,b", new(capsule.Capsule), []config.Capsule{{Name: "a,b", Queues: []string{"a", "b"}}}, nil)
	without := with.WithoutAdHoc("a,b", nil)
	if got := readersOf(with, "b"); !slices.Equal(got, []string{"a,b"}) || len(with.AdHoc()) != 1 {
		t.Errorf("the readers are %q", got)
	}
	for _, r := range []*Roster[*fakeSeat]{empty, without} {
		if r.CapsuleCount() != 0 || len(r.AdHoc()) != 0 || readersOf(r, "b") != nil {
			t.Errorf("%+v has the capsule", r)
		}
	}
}
