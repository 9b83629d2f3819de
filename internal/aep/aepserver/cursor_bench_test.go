package aepserver_test

import (
	"fmt"
	"testing"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// BenchmarkCursorFanout ingests a burst and delivers it to 1,000 consumers, with
// and without cursors and fleets. The sockets neither copy bytes nor make system calls,
// so that counting instructions shows the relay's own work.
func BenchmarkCursorFanout(b *testing.B) {
	socket := relaytest.HandshakeRequest("x", "/socket?access_token=all", relaytest.WSOptions{})
	hello := aeptest.ClientFrame(relaytest.OpText, aeptest.HelloText)
	for _, c := range []struct {
		name  string
		input []string
	}{
		{"ws/plain", []string{socket, hello, aeptest.ClientFrame(relaytest.OpText, `{"type":"subscribe","id":"q"}`)}},
		{"ws/cursor", []string{socket, hello, aeptest.ClientFrame(relaytest.OpText, `{"type":"subscribe","id":"q","cursor":"now"}`)}},
		{"ws/fleet", []string{socket, hello, aeptest.ClientFrame(relaytest.OpText, `{"type":"subscribe","id":"q","cursor":"now","show_fleet":true}`)}},
		{"sse/plain", []string{"GET /stream?access_token=all HTTP/1.1\r\nHost: x\r\n\r\n"}},
		{"sse/cursor", []string{"GET /stream?access_token=all&cursor=now HTTP/1.1\r\nHost: x\r\n\r\n"}},
		{"sse/fleet", []string{"GET /stream?access_token=all&cursor=now&show_fleet=1 HTTP/1.1\r\nHost: x\r\n\r\n"}},
	} {
		for _, burst := range []int{1, 32} {
			b.Run(fmt.Sprint(c.name, "/burst=", burst), func(b *testing.B) { benchmarkBursts(b, burst, c.input) })
		}
	}
}

func benchmarkBursts(b *testing.B, burst int, input []string) {
	const consumers = 1000
	a := newAudience(b)
	for range consumers {
		a.connect(input...)
	}
	before := a.worker.Set().Stats().Deliveries
	for b.Loop() {
		for range burst {
			a.seq++
			aeptest.IngestInto(b, a.surface, auth.DefaultFleet, relaytest.Event{Session: "s", Seq: a.seq})
		}
		for a.loop.Turn(0) {
		}
	}
	if n := a.worker.Set().Stats().Deliveries - before; n != int64(a.seq)*consumers {
		b.Fatalf("%d deliveries of %d events to %d consumers", n, a.seq, consumers)
	}
}
