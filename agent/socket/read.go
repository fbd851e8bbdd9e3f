package socket

// handleStatus answers with the agent's own state.
func (x *exchange) handleStatus() (any, error) { return x.Agent.Status(), nil }

// handleOverview answers with the latest overview.
func (x *exchange) handleOverview() (any, error) { return x.Agent.Overview(x.r.Context()) }

// handleListQueues answers with all queues.
func (x *exchange) handleListQueues() (any, error) { return x.Agent.Queues(x.r.Context()) }

// handleGetQueue answers with one queue.
func (x *exchange) handleGetQueue() (any, error) {
	keys := x.query.integer("keys", 0, maxKeys, 100)
	if x.query.err != nil {
		return nil, x.query.err
	}
	return x.Agent.Queue(x.r.Context(), x.queue.Name, keys)
}

// handlePeek answers with waiting messages.
func (x *exchange) handlePeek() (any, error) {
	if err := x.authorizePeek(); err != nil {
		return nil, err
	}
	most := x.query.integer("max", 1, maxPeek, 10)
	if x.query.err != nil {
		return nil, x.query.err
	}
	level, err := parseLevel(x.queue, x.query.Get("priority"))
	if err != nil {
		return nil, err
	}
	var key *string
	// Empty: the messages without a key. But priority=&key= says nothing.
	blank := x.query.Has("priority") && x.query.Get("priority") == ""
	if k := x.query.Get("key"); k != "" || x.query.Has("key") && !blank {
		if err := checkKey(k); err != nil {
			return nil, err
		}
		key = &k
	}
	return x.Agent.Peek(x.r.Context(), x.queue.Name, most, level, key)
}
