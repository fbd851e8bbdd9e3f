package tracker

// once wraps a function so that it runs only on the first call, and every caller gets the same result. It differs from
// sync.OnceValues in that concurrent callers wait on a channel instead of a mutex. Waiting on a mutex during I/O would
// stop the clock in tests that use virtual time.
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
