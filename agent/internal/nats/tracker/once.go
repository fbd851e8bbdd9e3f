package tracker

// once returns a function that calls read on its first use, and returns the same result to every caller. Unlike with
// sync.OnceValues, concurrent callers wait on a channel. Waiting on a mutex during I/O would stop the clock in tests
// that use virtual time.
func once[T any](read func() (T, error)) func() (T, error) {
	var value T
	var err error
	first, done := make(chan struct{}, 1), make(chan struct{})
	return func() (T, error) {
		select {
		case first <- struct{}{}:
			value, err = read()
			close(done)
		case <-done:
		}
		return value, err
	}
}
