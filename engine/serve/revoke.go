package serve

// RevocableHandler is a StreamHandler whose peer can lose its right to be
// connected.
type RevocableHandler interface {
	StreamHandler

	// EndIfRevoked ends the peer if its credential is no longer valid.
	EndIfRevoked()
}

// EndRevoked calls EndIfRevoked on each peer's handler that has it. Loop only.
func (w *Worker) EndRevoked() {
	// Ending one peer can end others, so the list is copied first.
	var conns []*Conn
	for c := w.first; c != nil; c = c.next {
		conns = append(conns, c)
	}
	for _, c := range conns {
		c.endIfRevoked()
	}
}

func (c *Conn) endIfRevoked() {
	defer c.contain()
	if c.peer == nil || c.peer.gone {
		return
	}
	if h, ok := c.peer.handler.(RevocableHandler); ok {
		h.EndIfRevoked()
	}
}
