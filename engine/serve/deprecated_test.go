package serve

import "testing"

var _ Gate = oneEach{}

func TestDeprecatedNamesForward(t *testing.T) {
	a := &app{}
	r := newRig(t, a)
	s, p := openSocket(r, a)
	if p.peer.Owes() || r.worker.Laggards() != (Laggards{}) {
		t.Fatal("a new peer is behind")
	}
	s.room = 3
	p.peer.Reply(serverText("unsent"))
	r.run()
	if !p.peer.Owes() {
		t.Error("Owes misses the unsent bytes")
	}
	if got, want := r.worker.Laggards(), r.worker.SlowConsumers(); got != want {
		t.Errorf("Laggards is %+v, want %+v", got, want)
	}
	p.peer.Cut()
	r.run()
	s.wantState("closed")
}
