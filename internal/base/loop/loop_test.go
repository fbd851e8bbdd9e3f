package loop

import (
	"sync"
	"testing"
)

// Functions never run at the same time, in the order in which each goroutine posts them; none is lost, and
// what is to come soon comes behind what is there.
func TestLoop(t *testing.T) {
	l := New()
	const posters, each = 8, 20_000
	var last [posters]int
	inside, soon := 0, 0
	var all sync.WaitGroup
	for p := range posters {
		all.Go(func() {
			for i := range each {
				f := func() {
					if inside++; inside != 1 || last[p] != i {
						t.Errorf("poster %d: %d functions at once, %d after %d", p, inside, i, last[p])
					}
					last[p] = i + 1
					if i%100 == 0 {
						l.Soon(func() { soon++ })
					}
					inside--
				}
				l.Post(f)
			}
		})
	}
	all.Wait()
	l.Close()
	l.Close()
	for p, n := range last {
		if n != each {
			t.Errorf("poster %d: %d of %d were called", p, n, each)
		}
	}
	if soon != posters*each/100 {
		t.Errorf("%d of %d were called soon", soon, posters*each/100)
	}
	if l.Post(func() {}) {
		t.Error("posted after the end")
	}
}

// A function that is posted by one that runs comes after it, and what is to come soon after both.
func TestSoonComesLast(t *testing.T) {
	l := New()
	defer l.Close()
	said := make(chan string, 3)
	l.Post(func() {
		l.Soon(func() { said <- "soon" })
		l.Post(func() { said <- "then" })
		said <- "first"
	})
	for _, want := range []string{"first", "then", "soon"} {
		if got := <-said; got != want {
			t.Fatalf("%s, want %s", got, want)
		}
	}
}

func TestWhatIsLeftRunsBeforeTheNextPost(t *testing.T) {
	l := New()
	defer l.Close()
	for round := range 1000 {
		left, seen := 0, make(chan int)
		l.Leave(func() { left++ })
		l.Leave(func() { left++ })
		l.Post(func() { seen <- left })
		if n := <-seen; n != 2 {
			t.Fatalf("round %d: %d of 2 had run", round, n)
		}
	}
}
