package admin

import (
	"net"
	"net/http"
	"sync"
	"sync/atomic"
)

// gate is a listener that limits open connections (ADMIN-1). Further ones wait
// in the kernel's bounded accept queue (listen(2)).
//
// A connection counts until connState reports that its goroutine is done, even
// if its socket closed earlier. That lets drain wait for all goroutines.
type gate struct {
	net.Listener

	slots  chan struct{} // one per connection or pending accept
	closed chan struct{}
	once   sync.Once

	open atomic.Int64 // connections
}

func newGate(ln net.Listener, conns int) *gate {
	return &gate{Listener: ln, slots: make(chan struct{}, conns), closed: make(chan struct{})}
}

// Accept waits for room and then for a connection.
func (g *gate) Accept() (net.Conn, error) {
	select {
	case g.slots <- struct{}{}:
	case <-g.closed:
		return nil, net.ErrClosed
	}
	c, err := g.Listener.Accept()
	if err != nil {
		<-g.slots
		return nil, err
	}
	return c, nil
}

// Close also interrupts an Accept that is waiting for a slot, because
// http.Server.Shutdown waits for Serve regardless of its context.
func (g *gate) Close() error {
	g.once.Do(func() { close(g.closed) })
	return g.Listener.Close()
}

// connState is the http.Server hook. It sees each connection once as new, and
// once as closed when its handler has finished.
func (g *gate) connState(_ net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		g.open.Add(1)
	case http.StateClosed, http.StateHijacked:
		g.open.Add(-1)
		<-g.slots
	}
}

// drain waits until no connection is left. Accept must have returned, and
// admits nothing afterwards.
func (g *gate) drain() {
	for range cap(g.slots) {
		g.slots <- struct{}{}
	}
}
