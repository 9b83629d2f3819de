//go:build !race

package looptls

import (
	"runtime"
	"testing"
)

// The race detector makes sync.Pool drop buffers, and enlarges everything.

func TestWriteAllocatesNothing(t *testing.T) {
	p, _ := newRig(t).connect(clientConfig())
	p.socket.Forget = true
	for _, batch := range [][]byte{pattern(600), pattern(100_000)} {
		if n := testing.AllocsPerRun(100, func() { _, _ = p.app.t.Write(batch) }); n != 0 {
			t.Errorf("%d bytes: %v allocations", len(batch), n)
		}
	}
}

func TestEstablishedConnectionIsSmallAndHasNoGoroutine(t *testing.T) {
	const count = 100
	r := newRig(t)
	r.connect(clientConfig())
	heap := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	var peers []*peer
	for range count {
		p, client := r.connect(clientConfig())
		_, _ = client.Write(pattern(300))
		peers = append(peers, p)
	}
	if n := coroutines(); n > 0 {
		t.Errorf("%d coroutines are left", n)
	}
	with := heap()
	for _, p := range peers {
		p.conn.tls = nil
	}
	if each := (with - heap()) / count; each > 7500 {
		t.Errorf("crypto/tls keeps %d bytes a connection", each)
	}
}
