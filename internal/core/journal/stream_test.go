package journal

import (
	"slices"
	"testing"
	"time"
)

func TestBind(t *testing.T) {
	at := func(seq uint64, second int64) Mark { return Mark{seq, time.Unix(second, 0)} }
	reused := func(skew time.Duration) Evidence {
		asked := time.Unix(70, 0)
		return Evidence{
			Origin: 100, First: 140, Last: 210, AtSeen: at(200, 60), Later: at(190, 51), AtKept: at(189, 49),
			Now: asked.Add(skew), Asked: asked, Answered: asked.Add(time.Second), Restart: time.Second / 2,
		}
	}
	for name, x := range map[string]struct {
		known *Stream
		found Evidence
		cut   uint64
	}{
		"unchanged":                 {&Stream{Origin: 100}, Evidence{Origin: 100, First: 150, Last: 200}, 0},
		"restored whole":            {&Stream{Origin: 100}, Evidence{Origin: 100, Created: 7, First: 100, Last: 200}, 0},
		"older backup":              {&Stream{Origin: 100}, Evidence{Origin: 100, First: 100, Last: 120}, 121},
		"older stream":              {&Stream{Origin: 100}, Evidence{Origin: 10, First: 10, Last: 300}, 1},
		"no identity, unchanged":    {nil, Evidence{Origin: 100, First: 150, Last: 200}, 0},
		"no identity, older":        {nil, Evidence{Origin: 10, First: 10, Last: 20}, 1},
		"no origin, same message":   {&Stream{}, Evidence{Created: 7, First: 1, Last: 300, AtSeen: at(200, 50)}, 0},
		"no origin, other message":  {&Stream{}, Evidence{Created: 7, First: 1, Last: 300, AtSeen: at(200, 5)}, 1},
		"purge undone":              {&Stream{Origin: 100, Vanished: Span{110, 140}}, Evidence{Origin: 100, First: 100, Last: 200}, 110},
		"purge stands":              {&Stream{Origin: 100, Vanished: Span{110, 140}}, Evidence{Origin: 100, First: 140, Last: 200}, 0},
		"finished ones are back":    {&Stream{Origin: 100, Vanished: Span{110, 140}, Spared: [][2]uint64{{5, 20}}}, Evidence{Origin: 100, First: 120, Last: 200, Gone: 140}, 0},
		"a vanished one as well":    {&Stream{Origin: 100, Vanished: Span{110, 140}, Spared: [][2]uint64{{5, 20}}}, Evidence{Origin: 100, First: 120, Last: 200, Gone: 137}, 137},
		"lost end":                  {&Stream{Origin: 100, Skew: 3000}, reused(3 * time.Second), 190},
		"lost end, clock corrected": {&Stream{Origin: 100, Skew: 3000}, reused(0), 140},
		"lost end, clocks differ":   {&Stream{Origin: 100, Skew: 300}, reused(0), 190},
		"lost history is back":      {&Stream{Origin: 100, Fork: at(120, 20)}, Evidence{Origin: 100, First: 100, Last: 200, AtFork: at(120, 10)}, 120},
		"clock went back, no loss":  {&Stream{Origin: 100}, Evidence{Origin: 100, First: 150, Last: 210, AtSeen: at(200, 50), Later: at(190, 60), Now: time.Unix(70, 0), Asked: time.Unix(130, 0), Answered: time.Unix(131, 0)}, 0},
		"clock went back, lost end": {&Stream{Origin: 100}, Evidence{Origin: 100, First: 140, Last: 210, AtSeen: at(200, 40), AtKept: at(140, 5)}, 140},
		"new history goes on":       {&Stream{Origin: 100, Fork: at(120, 20)}, Evidence{Origin: 100, First: 100, Last: 200, AtFork: at(120, 30)}, 0},
	} {
		s := NewState()
		s.Stream, s.Seen = x.known, at(200, 50)
		s.Finished.Raise(150)
		if seen, _ := s.Probes(&x.found); (seen == 200) != (x.known == nil || x.known.Origin == x.found.Origin) {
			t.Errorf("%s: the leader probes the stream at %d", name, seen)
		}
		if kept := s.Kept(&x.found); kept != max(x.cut, 1)-1 {
			t.Errorf("%s: the newest kept sequence is %d", name, kept)
		}
		got := uint64(0)
		if cut, _ := s.Bind(&x.found); cut != nil {
			got = cut.Seq
		}
		if got != x.cut || got > 0 && s.Finished.Has(got) {
			t.Errorf("%s: cut at %d, want %d", name, got, x.cut)
		}
		if cut, why := s.Bind(&x.found); cut != nil {
			t.Errorf("%s: the next leader cuts again: %s", name, why)
		}
	}
}

func TestBindForgetsFinishedMessagesThatTheStreamNeverHad(t *testing.T) {
	s := NewState()
	s.Stream, s.Seen = &Stream{Origin: 100}, Mark{200, time.Unix(50, 0)}
	s.Finished.Raise(150)
	s.Apply(&Op{Kind: Done, Seq: 205, Why: Replaced})
	if _, why := s.Bind(&Evidence{Origin: 100, First: 150, Last: 200, AtSeen: s.Seen}); why != Foreign || s.Finished.Has(205) || !s.Finished.Has(149) {
		t.Errorf("%q; 205 is finished: %t, 149: %t", why, s.Finished.Has(205), s.Finished.Has(149))
	}
}

// A leader that does not write the identity may have followed another stream.
func TestOlderWritersClearTheIdentity(t *testing.T) {
	bound, err := Decode((&Record{Stream: &Stream{Origin: 7}}).Encode(nil))
	if err != nil {
		t.Fatal(err)
	}
	entries := []Entry{{1, bound}, {2, &Record{Lead: true}}}
	if s, _ := Replay(entries); s.Stream == nil || s.Stream.Origin != 7 {
		t.Errorf("after an election: %+v", s.Stream)
	}
	if s, _ := Replay(append(entries, Entry{3, &Record{}})); s.Stream != nil {
		t.Errorf("after an older leader's record: %+v", s.Stream)
	}
}

// The records that removed the newest message may have been lost together with a cut. Only a clock that has gone back can hide that.
func TestBindDoubtsAnUnexplainedRemovalAfterAClockStep(t *testing.T) {
	for _, x := range []struct {
		cleaned bool
		now     int64
		ahead   time.Duration // the leader's clock, of the server's
		cut     bool
	}{{true, 40, 0, false}, {false, 60, 0, false}, {false, 60, time.Hour, false}, {false, 40, 0, true}} {
		s := NewState()
		s.Stream, s.Seen = &Stream{Origin: 100}, Mark{200, time.Unix(50, 0)}
		s.Apply(&Op{Kind: Done, Seq: 200, Why: Acked})
		if x.cleaned {
			s.Apply(&Op{Kind: Clean, Seqs: []uint64{200}})
		}
		now := time.Unix(x.now, 0)
		if cut, why := s.Bind(&Evidence{Origin: 100, First: 150, Last: 200, Now: now, Asked: now.Add(x.ahead), Answered: now.Add(x.ahead)}); (cut != nil) != x.cut {
			t.Errorf("%+v: %+v, %q", x, cut, why)
		}
	}
}

// A cut is wide if the server's clock may have gone back. The lost history must be known again all the same, should a backup bring it.
func TestAWideCutKeepsItsFork(t *testing.T) {
	s := NewState()
	s.Stream, s.Seen = &Stream{Origin: 100}, Mark{200, time.Unix(50, 0)}
	now := time.Unix(60, 0)
	cut, _ := s.Bind(&Evidence{Origin: 100, First: 150, Last: 180, Now: now, Asked: now.Add(time.Minute), Answered: now.Add(time.Minute)})
	if cut == nil || cut.Seq != 150 || !s.Stream.Fork.Is(Mark{181, time.Unix(50, 0)}) {
		t.Errorf("%+v, %+v", cut, s.Stream)
	}
}

// A later restore is recognized by what vanished and where the history forked. Neither says anything about another stream.
func TestBindKeepsWhatItKnowsOnlyOfTheSameStream(t *testing.T) {
	known := Stream{Origin: 100, Vanished: Span{110, 140}, Spared: [][2]uint64{{5, 20}}, Fork: Mark{120, time.Unix(20, 0)}}
	for name, x := range map[string]struct {
		found Evidence
		want  Stream
	}{
		"the same stream": {Evidence{Origin: 100, First: 140, Last: 200}, known},
		"another stream":  {Evidence{Origin: 10, First: 10, Last: 300}, Stream{}},
	} {
		s := NewState()
		s.Stream, s.Seen = new(known), Mark{200, time.Unix(50, 0)}
		s.Bind(&x.found)
		if got := s.Stream; got.Vanished != x.want.Vanished || !slices.Equal(got.Spared, x.want.Spared) || !got.Fork.Is(x.want.Fork) {
			t.Errorf("%s: got %+v, want %+v", name, *got, x.want)
		}
	}
}
