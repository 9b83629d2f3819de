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
	w.EachPeer(func(h StreamHandler) {
		if h, ok := h.(RevocableHandler); ok {
			h.EndIfRevoked()
		}
	})
}

// EachPeer calls visit with each peer's handler. visit may end peers. Loop only.
func (w *Worker) EachPeer(visit func(StreamHandler)) {
	// Ending one peer can end others, so the list is copied first.
	var conns []*Conn
	for c := w.first; c != nil; c = c.next {
		conns = append(conns, c)
	}
	for _, c := range conns {
		c.visitPeer(visit)
	}
}

func (c *Conn) visitPeer(visit func(StreamHandler)) {
	defer c.contain()
	if c.peer != nil && !c.peer.gone {
		visit(c.peer.handler)
	}
}
