package socket

func (x *exchange) handlePauseSchedule() (any, error) {
	ref, err := x.scheduleRef()
	if err != nil {
		return nil, err
	}
	ctx, err := x.contextWithReason()
	if err != nil {
		return nil, err
	}
	return x.Schedules.PauseSchedule(ctx, x.queue, ref.Key, ref.Name)
}

func (x *exchange) handleResumeSchedule() (any, error) {
	ref, err := x.scheduleRef()
	if err != nil {
		return nil, err
	}
	return x.Schedules.ResumeSchedule(x.r.Context(), x.queue, ref.Key, ref.Name)
}
