package admin

import (
	"net"
	"net/http"
	"sync"
	"sync/atomic"
)

// boundedListener is a listener that limits open connections (ADMIN-1). Further ones wait
// in the kernel's bounded accept queue (listen(2)).
//
// A connection counts until connState reports that its goroutine is done, even
// if its socket closed earlier. That lets drain wait for all goroutines.
type boundedListener struct {
	net.Listener

	slots  chan struct{} // one per connection or pending accept
	closed chan struct{}
	once   sync.Once

	open atomic.Int64 // connections
}

func newBoundedListener(ln net.Listener, conns int) *boundedListener {
	return &boundedListener{Listener: ln, slots: make(chan struct{}, conns), closed: make(chan struct{})}
}

// Accept waits for room and then for a connection.
func (l *boundedListener) Accept() (net.Conn, error) {
	select {
	case l.slots <- struct{}{}:
	case <-l.closed:
		return nil, net.ErrClosed
	}
	c, err := l.Listener.Accept()
	if err != nil {
		<-l.slots
		return nil, err
	}
	return c, nil
}

// Close also interrupts an Accept that is waiting for a slot, because
// http.Server.Shutdown waits for Serve regardless of its context.
func (l *boundedListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

// connState is the http.Server hook. It sees each connection once as new, and
// once as closed when its handler has finished.
func (l *boundedListener) connState(_ net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		l.open.Add(1)
	case http.StateClosed, http.StateHijacked:
		l.open.Add(-1)
		<-l.slots
	}
}

// drain waits until no connection is left. Accept must have returned, and
// admits nothing afterwards.
func (l *boundedListener) drain() {
	for range cap(l.slots) {
		l.slots <- struct{}{}
	}
}
