package aepserver_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Once the streams end nothing is acknowledged any more: requests get 503
// (R463), and a ping, whose pong tells that what came before it is in, gets
// nothing (R329).
func TestNothingIsAcknowledgedOnceStreamsEnd(t *testing.T) {
	r := aeptest.NewRig(t, 1<<20)
	event := relaytest.Event{Session: "s"}.JSON()
	w := r.Upgrade()
	w.Say(aeptest.HelloText)
	w.Say(`{"type":"ping","t":1}`)
	if got := w.Frames(); len(got) != 2 || got[1] != `{"type":"pong","t":1}` {
		t.Fatalf("frames %q", got)
	}
	body := relaytest.NDJSON(event)
	request := aeptest.PostHead(fmt.Sprintf("Content-Length: %d", len(body))) + body
	half := r.Dial()
	half.Send(request[:len(request)-10])

	r.Surface.Seal()
	w.Say(event)
	w.Say(`{"type":"ping","t":2}`)
	w.WantFrames("after Seal")
	half.Send(request[len(request)-10:])
	whole := r.Dial()
	whole.Send(request)
	for i, c := range []*aeptest.Wire{half, whole} {
		if got := c.Text(); !strings.HasPrefix(got, "HTTP/1.1 503 ") || !strings.Contains(got, "\r\nRetry-After: ") {
			t.Errorf("request %d answered %.200q", i, got)
		}
	}
}
