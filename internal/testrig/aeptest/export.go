package aeptest

import (
	"fmt"
	"strings"

	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// Chats returns the spans from one number to another of a session's model requests.
// Each reports one input token.
func Chats(session string, from, to int) (spans []string) {
	for id := from; id <= to; id++ {
		spans = append(spans, relaytest.ChatSpan(session, id))
	}
	return spans
}

// UnnamedChild is a model request of one token. It names no conversation, and its
// parent is the span with the id 1.
var UnnamedChild = strings.Replace(relaytest.ChatSpan("", 2), `"name"`, `"parentSpanId":"0000000000000001","name"`, 1)

// SendExport posts spans under a grant, and does not wait for the relay.
func (r *Rig) SendExport(name string, spans ...string) *Wire {
	w, body := r.Dial(), relaytest.Traces(spans...)
	w.Send(fmt.Sprintf("POST /v1/traces HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer t-%s\r\n"+
		"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", name, len(body), body))
	return w
}

// StartExport posts spans, and lets the relay work on them.
func (r *Rig) StartExport(name string, spans ...string) *Wire {
	w := r.SendExport(name, spans...)
	r.SettleNow()
	return w
}

// Export posts spans under a grant, and wants all of them to be accepted.
func (r *Rig) Export(name string, spans ...string) {
	r.T.Helper()
	WantInOrder(r.T, r.StartExport(name, spans...).Text(), "HTTP/1.1 200", "\r\n\r\n{}")
}
