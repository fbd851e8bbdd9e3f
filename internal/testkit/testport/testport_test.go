package testport

import "testing"

func TestAReservedPortIsPassedOverAlthoughNothingListens(t *testing.T) {
	port := Reserve(t)
	tried.Add(-1) // as another process that comes to the same place
	if other := Reserve(t); other == port {
		t.Errorf("port %d was given twice", port)
	}
}
