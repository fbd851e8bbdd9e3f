package backup

import "testing"

func TestAGapInJobsOrEventsMakesABackupInexact(t *testing.T) {
	s := newFixture(t)
	for name, want := range map[string]bool{"FL_Q_q": true, "FL_J_q": true, s.in.names.EventStream(): true, "FL_H_q": false, "FOREIGN": false} {
		if got := s.copied(name, `{}`, 0, 0).mustBeGapless(); got != want {
			t.Errorf("a gap in %s counts: %t, want %t", name, got, want)
		}
	}
}
