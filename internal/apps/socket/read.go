package socket

// handleStatus returns the agent's own status.
func (x *exchange) handleStatus() (any, error) { return x.Agent.Status(), nil }

// handleOverview returns the latest snapshot of the agent and its queues.
func (x *exchange) handleOverview() (any, error) { return x.Agent.Overview(x.r.Context()) }

// handleListQueues returns the list of all queues.
func (x *exchange) handleListQueues() (any, error) { return x.Agent.Queues(x.r.Context()) }

// handleGetQueue returns the status of one queue, including its largest tenants.
func (x *exchange) handleGetQueue() (any, error) {
	keys := x.query.integer("keys", 0, maxKeys, 100)
	if x.query.err != nil {
		return nil, x.query.err
	}
	return x.Agent.Queue(x.r.Context(), x.queue.Name, keys)
}

// handlePeek returns waiting jobs without delivering them.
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
	// An empty key selects the jobs without a tenant. The exception is priority=&key=, which sets no filter.
	blank := x.query.Has("priority") && x.query.Get("priority") == ""
	if k := x.query.Get("key"); k != "" || x.query.Has("key") && !blank {
		if err := checkKey(k); err != nil {
			return nil, err
		}
		key = &k
	}
	return x.Agent.Peek(x.r.Context(), x.queue.Name, most, level, key)
}
