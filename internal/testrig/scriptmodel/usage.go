package scriptmodel

// Usage counts tokens as the GenAI conventions do: Input includes CacheRead and
// CacheWrite. Only the Messages API reports CacheWrite.
type Usage struct {
	Requests, Input, Output, CacheRead, CacheWrite int
}

// Usage returns the sum of what the model has reported in its answers so far,
// including those to an agent's own requests, such as for a title.
func (m *Model) Usage() Usage {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.usage
}

// spend returns the usage of a request's answer and adds it to the sum. The counts
// vary, so that a lost answer and a repeated one do not cancel out. They stay
// far below what makes an agent compact its conversation.
func (m *Model) spend(request int, writesCache bool) Usage {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.usage.Requests % 50
	u := Usage{Requests: 1, Input: 1000 + 37*n, Output: 50 + 3*n, CacheRead: 200 + 11*n}
	if writesCache {
		u.CacheWrite = 100 + 7*n
	}
	m.requests[request].Usage = u
	m.usage.Requests++
	m.usage.Input += u.Input
	m.usage.Output += u.Output
	m.usage.CacheRead += u.CacheRead
	m.usage.CacheWrite += u.CacheWrite
	return u
}
