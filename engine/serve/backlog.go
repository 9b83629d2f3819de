package serve

// HeldBytes returns how much input has arrived since Hold and is still to be
// delivered. WebSocket only.
func (p *Peer) HeldBytes() int {
	if s := p.c.socket; s != nil && s.input != nil {
		return len(s.input.held)
	}
	return 0
}
