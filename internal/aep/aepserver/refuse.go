package aepserver

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"net/netip"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/codec/sse"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/otlpintake"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/limit"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// Busy implements serve.Config.Busy. It returns the response for a request that the relay is
// too busy to serve, or nil for the default one. A browser's EventSource never reconnects
// after a status other than 200, so it gets an empty stream that says when to retry. A CORS
// preflight succeeds, or the page could not read the refusal that follows. Neither answer
// reveals more than a refusal, so neither needs a token. Any goroutine.
func (s *Surface) Busy(h *http1.Head, reason string) *http1.Response {
	return s.busyAt(time.Now(), h, reason)
}

func (s *Surface) busyAt(now time.Time, h *http1.Head, reason string) *http1.Response {
	switch {
	case isPreflight(h) && h.Header("Access-Control-Request-Method") != nil:
		return &http1.Response{Status: 204, Fields: preflightFieldsFor(h)}
	case isExport(h):
		format, _ := otlpintake.FormatOf(h)
		return new(format.Refusal(503, reason))
	case isEventSource(h):
		millis := retryMillis()
		if heartbeatOf(h) != 0 {
			millis = s.reconnects.reserveForStream(now)
		}
		body := fmt.Appendf(nil, "retry: %d\n", millis)
		return &http1.Response{Status: 200, Fields: confirming(streamFields10, h, asksForFleets(h)), Body: sse.AppendComment(body, reason)}
	}
	return nil
}

// isEventSource reports whether h asks for an endless SSE stream, with the headers that a
// browser's EventSource sends. An overloaded relay answers those requests with an empty stream
// instead of an error. Requests with live=0 (replay only) are excluded, because the client
// would conclude that there is nothing to replay.
func isEventSource(h *http1.Head) bool {
	live, _ := http1.QueryValue(h.RawQuery, "live")
	endless := (string(h.Path) == "/stream" && live != "0") ||
		(string(h.Path) == "/sessions" && asksToWatch(h))
	return string(h.Method) == "GET" && endless && h.Lists("Accept", "text/event-stream") && h.Lists("Cache-Control", "no-cache")
}

// unavailable answers 503 and closes the connection, so that the rest of the request's body
// does not keep using the memory budget (R46).
func unavailable(x *serve.Exchange, reason string) {
	x.Respond(&http1.Response{Status: 503, Fields: retryFields(time.Second), Body: []byte(reason + "\n")})
}

// retryLater refuses a request in a way that its client retries, EventSource
// included, and closes.
func (s *Surface) retryLater(x *serve.Exchange, status int, reason string) {
	if res := s.busyAt(x.Now(), x.Head, reason); res != nil {
		x.Respond(res)
		return
	}
	wait := time.Second
	if status == 503 && heartbeatOf(x.Head) != 0 {
		wait = s.reconnects.reserve(x.Now()).Round(time.Second)
	}
	x.Respond(&http1.Response{Status: status, Fields: retryFields(wait), Body: []byte(reason + "\n")})
}

// refuseConnection answers a request for which Grant.Connect has failed. A client that leaks
// connections may leak the refused ones too, so the relay closes at once and does not wait for
// the client to close (R3503).
func (s *Surface) refuseConnection(x *serve.Exchange, err error) {
	x.SkipLinger()
	s.retryLater(x, auth.RefusalStatus(err), err.Error())
}

// retryFields are the fields of a refusal that the client may retry after wait.
func retryFields(wait time.Duration) []http1.Field {
	return []http1.Field{
		textType, corsField,
		http1.RetryAfter(wait),
		{Name: "Access-Control-Expose-Headers", Value: "Retry-After"},
	}
}

// sender is who an event says it is from. The values are unchecked client input.
type sender struct{ source, agent, session string }

// senderOf returns the sender of the text that sc scanned last.
func senderOf(sc *aep.Scanner) (from sender) {
	if sc.IsObject() {
		from.source, _ = sc.StringMember("source")
		from.agent, _ = sc.StringMember("agent")
		from.session, _ = sc.StringMember("session")
	}
	return from.clipped()
}

func senderOfEvent(ev *aep.Event) sender {
	return sender{ev.Source(), ev.Agent(), ev.Session()}.clipped()
}

// clipped shortens the values to what a log line shows.
func (from sender) clipped() sender {
	return sender{termsafe.ForLog(from.source), termsafe.ForLog(from.agent), termsafe.ForLog(from.session)}
}

// refusalLimits rate-limits the log lines about refusals. Senders are hashed to separate
// limiters, so that one noisy sender does not suppress the lines about all others.
type refusalLimits struct {
	sources [16]limit.Log // for plain tokens, which all have one name
	grants  [64]limit.Log
	tally   serve.Tally // also has the refusals that are not logged
}

func newRefusalLimits() *refusalLimits {
	l := new(refusalLimits)
	for i := range l.sources {
		l.sources[i].Count, l.sources[i].Interval = 5, 10*time.Second
	}
	return l
}

func (l *refusalLimits) of(source string) *limit.Log {
	return &l.sources[crc32.ChecksumIEEE([]byte(source))%uint32(len(l.sources))]
}

func (l *refusalLimits) ofGrant(g *auth.Grant) *limit.Log {
	return &l.grants[crc32.ChecksumIEEE([]byte(g.Fleet+"/"+g.Name))%uint32(len(l.grants))]
}

// logRefusal counts a refusal and logs, at a limited rate, whose events are
// dropped and why (R652).
func (s *Surface) logRefusal(g *auth.Grant, from sender, transport string, client netip.Addr, now time.Time, reason string) {
	g.Count(auth.Refused, 1)
	who := identityOf(g, strings.Clone(cmp.Or(from.agent, from.source))) // must not keep the event alive
	s.refusalLines.tally.Add("aep events over "+transport, serve.Example{At: now, Client: client, Identity: who, Detail: reason})
	lines := s.refusalLines.ofGrant(g)
	if g.IsPlain() {
		lines = s.refusalLines.of(from.source)
	}
	if skipped, ok := lines.Allow(now); ok {
		s.cfg.Log.Warn("events refused", "reason", reason, "source", from.source, "agent", from.agent,
			"session", from.session, "transport", transport, "client", client.String(), "lines_left_out", skipped,
			"grant", g.Name, "fleet", g.Fleet)
	}
}
