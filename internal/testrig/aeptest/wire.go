package aeptest

import (
	"net/netip"

	"github.com/sluice-relay/sluice/codec/wsframe"
	"github.com/sluice-relay/sluice/engine/loop"
	"github.com/sluice-relay/sluice/engine/simloop"
)

// Wire is one connection: its socket, and what the peer has not looked at.
type Wire struct {
	loop.Handler
	*simloop.Socket
	Rig  *Rig
	read int
	rest wsframe.Scratch

	inflates bool   // it has offered compression
	inflated []byte // later messages may refer to this text
}

// addressed is a simulated socket with an address, which rate limits need.
type addressed struct{ *simloop.Socket }

func (addressed) RemoteAddr() netip.AddrPort { return netip.MustParseAddrPort("127.0.0.1:1") }

// Dial opens a connection whose kernel takes everything.
func (r *Rig) Dial() *Wire {
	w := &Wire{Rig: r}
	w.Socket = r.Loop.NewSocket(simloop.Unlimited, w)
	w.Handler = r.Worker.Accept(w.Socket)
	r.wires = append(r.wires, w)
	r.Run()
	return w
}

// DialFromAddress is Dial for a client with an address, which rate limits need.
func (r *Rig) DialFromAddress() *Wire {
	w := &Wire{Rig: r}
	w.Socket = r.Loop.NewSocket(simloop.Unlimited, w)
	w.Handler = r.Worker.Accept(addressed{w.Socket})
	r.wires = append(r.wires, w)
	return w
}

// Send delivers p in one read. What is sent to a connection that has ended is
// lost.
func (w *Wire) Send(p string) {
	w.Rig.T.Helper()
	if !w.Gone() {
		w.OnData([]byte(p))
	}
	w.Rig.Run()
}

// Text returns what the peer has received since it last looked.
func (w *Wire) Text() string {
	got := string(w.Received()[w.read:])
	w.read = len(w.Received())
	return got
}

// WantSilence wants nothing to arrive within a simulated second.
func (w *Wire) WantSilence() {
	w.Rig.T.Helper()
	w.Rig.Settle()
	if got := w.Text(); got != "" {
		w.Rig.T.Errorf("answered too early: %.300q", got)
	}
}

// WantSoon lets a simulated second pass, and wants what has arrived to contain the parts
// in order. It returns all that has arrived.
func (w *Wire) WantSoon(parts ...string) string {
	w.Rig.T.Helper()
	w.Rig.Settle()
	got := w.Text()
	WantInOrder(w.Rig.T, got, parts...)
	return got
}
