package socket

// status answers with the agent's own state.
func (x *exchange) status() (any, error) { return x.Agent.Status(), nil }

// overview answers with the latest overview.
func (x *exchange) overview() (any, error) { return x.Agent.Overview(x.r.Context()) }

// queues answers with all queues.
func (x *exchange) queues() (any, error) { return x.Agent.Queues(x.r.Context()) }

// show answers with one queue.
func (x *exchange) show() (any, error) {
	keys := x.query.integer("keys", 0, maxKeys, 100)
	if x.query.wrong != nil {
		return nil, x.query.wrong
	}
	return x.Agent.Queue(x.r.Context(), x.queue.Name, keys)
}

// peek answers with waiting messages.
func (x *exchange) peek() (any, error) {
	if err := x.mayPeek(); err != nil {
		return nil, err
	}
	most := x.query.integer("max", 1, maxPeek, 10)
	if x.query.wrong != nil {
		return nil, x.query.wrong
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
