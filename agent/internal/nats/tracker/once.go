package tracker

// once returns a function that calls read the first time, and gives its result to every caller. Unlike those of sync.OnceValues, the
// callers wait on a channel. A mutex that is held during I/O would stop the clock of tests in virtual time.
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
