//go:build linux && !portable

package netloop

import (
	"context"
	"testing"
	"time"

	"github.com/panjf2000/gnet/v2"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
)

// restingLoop returns the only loop of a server with one connection, once it rests.
func restingLoop(t *testing.T, checkEvery time.Duration) (r *reactor, send func(), served <-chan error) {
	t.Helper()
	peers := make(chan *peer, 1)
	s := serveRaw(t, Config{Loops: 1}, with(peers, nil), func(s *Server) {
		s.checkEvery, s.deadChecks = checkEvery, 1000
	})
	t.Cleanup(func() { s.stop(t) })
	client := s.dial(t)
	r = recv(t, "connection", peers).Transport.(*conn).r
	poll.Until(t, "the loop's rest", r.probe)
	send = func() {
		if _, err := client.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
	}
	return r, send, s.served
}

// hang blocks the loop, in a task of gnet that runs f first, until the test ends.
func hang(t *testing.T, r *reactor, f func()) {
	t.Helper()
	hanging := make(chan struct{}, 1)
	err := r.el.Execute(context.Background(), gnet.RunnableFunc(func(context.Context) error {
		f()
		hanging <- struct{}{}
		<-t.Context().Done()
		return nil
	}))
	if err != nil {
		t.Fatal(err)
	}
	recv(t, "the hang", hanging)
}

// Covers R4560.
func TestProbesLeaveARestingLoopAsleep(t *testing.T) {
	r, _, _ := restingLoop(t, time.Hour)
	turns, last := r.loop.Turns(), r.loop.LastTurn()
	for range 100 {
		if !r.probe() {
			t.Fatal("a probe woke the loop")
		}
	}
	if r.loop.Turns() != turns || r.loop.LastTurn().Equal(last) {
		t.Errorf("%d more turns, the last at %v; before, it was at %v", r.loop.Turns()-turns, r.loop.LastTurn(), last)
	}
}

// Each case breaks one condition of NETLOOP-5.
func TestALoopThatHangsAfterARestIsFatal(t *testing.T) {
	f := func(name string, inLoop, afterwards func(r *reactor, send func())) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, send, served := restingLoop(t, time.Millisecond)
			hang(t, r, func() { inLoop(r, send) })
			afterwards(r, send)
			wantErr(t, "Serve", recv(t, "Serve returns", served), ErrLoopDied)
		})
	}
	nothing := func(*reactor, func()) {}
	f("in a handler", func(r *reactor, _ func()) { r.meter.enter() }, nothing)
	f("before a turn", nothing, func(r *reactor, _ func()) { r.loop.Wake() })
	f("before input", nothing, func(_ *reactor, send func()) { send() })
}
