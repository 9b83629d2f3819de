package aepserver_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/listing"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

// Covers R3306.
func TestAShutdownSpreadsThoseWhoAsk(t *testing.T) {
	r := aeptest.NewRig(t, 1<<20)
	plainSocket, plainStream := r.Socket(), r.Stream("", "HTTP/1.1")
	var sockets []*aeptest.Wire
	for range 50 {
		w := r.Upgrade()
		w.Say(helloWithHeartbeat("5000"))
		sockets = append(sockets, w)
	}
	r.Worker.Shutdown()
	r.Run()
	wantOccurrences(t, plainSocket.Answers()+plainStream.Text(), "retry", 0)
	var all strings.Builder
	for _, w := range sockets {
		all.WriteString(w.Answers())
	}
	for millis := range 10 {
		wantOccurrences(t, all.String(), fmt.Sprintf(`"retry_ms":%d}`, millis), 5)
	}
}

// Covers R3306, R3307.
func TestTheWaitGrowsWithTheCrowdAndPassesWithIt(t *testing.T) {
	const target = "/stream?cursor=now&heartbeat_ms=5000"
	const eventSource = "Accept: text/event-stream\r\nCache-Control: no-cache\r\n"
	r := aeptest.NewRig(t, 1<<20)
	stream := sendGet(r, target, "")
	outage := listing.Outage{Refuses: true}
	r.Config.Outage = func() listing.Outage { return outage }
	r.Surface.Announce(outage)
	r.Run()
	aeptest.WantParts(t, stream.Text(), ": unready\nretry: 100\n\n")
	aeptest.WantParts(t, sendGet(r, target, "").Text(), " 503 ", "Retry-After: 0")
	aeptest.WantParts(t, sendGet(r, "/stream?cursor=now", "").Text(), " 503 ", "Retry-After: 1")
	for range 2500 {
		sendGet(r, target, "")
	}
	aeptest.WantParts(t, sendGet(r, target, "").Text(), " 503 ", "Retry-After: 1")
	aeptest.WantParts(t, sendGet(r, target, eventSource).Text(), " 200 ", "retry: 600\n")
	r.Pass(time.Second)
	aeptest.WantParts(t, sendGet(r, target, eventSource).Text(), " 200 ", "retry: 100\n")
}
