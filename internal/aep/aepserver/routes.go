package aepserver

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strconv"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/auth"
)

var (
	corsField = http1.Field{Name: "Access-Control-Allow-Origin", Value: "*"}
	jsonType  = http1.Field{Name: "Content-Type", Value: "application/json"}
	textType  = http1.Field{Name: "Content-Type", Value: "text/plain; charset=utf-8"}

	preflightFields = []http1.Field{
		corsField,
		{Name: "Access-Control-Allow-Methods", Value: "GET, OPTIONS"},
		{Name: "Access-Control-Allow-Headers", Value: "authorization, accept, content-type, last-event-id"},
		{Name: "Access-Control-Max-Age", Value: "86400"},
	}
	unauthorizedFields = []http1.Field{jsonType, corsField, {Name: "WWW-Authenticate", Value: "Bearer"}}
	jsonFields         = []http1.Field{jsonType}
	jsonCORSFields     = []http1.Field{jsonType, corsField}
	corsFields         = []http1.Field{corsField}
	upgradeFields      = []http1.Field{textType, corsField, {Name: "Upgrade", Value: "websocket"}}
	textCORSFields     = []http1.Field{textType, corsField}
)

// Serve implements serve.Handler: the order of decisions of R30, the route
// table of R31.
func (s *Surface) Serve(x *serve.Exchange) {
	h := x.Head
	method, path := h.RouteMethod(), string(h.Path)
	grant, err := s.authenticate(x)
	switch {
	case method == "GET" && path == "/healthz":
		s.healthz(x, grant)
	case isPreflight(h):
		respond(x, 204, preflightFields, nil)
	case refuseRepeated(x, "access_token"):
	case errors.Is(err, auth.ErrBusy):
		retryLater(x, 503, err.Error())
	case err != nil:
		// An upgrade that is refused ends its connection (R300).
		refuseToken(x, err, !h.IsWebSocketUpgrade())
	case s.restoring.Load():
		retryLater(x, 503, restoringReason)
	case path == "/socket" && h.IsWebSocketUpgrade():
		if s.guarded(x) {
			s.upgrade(x, grant)
		}
	case method == "GET":
		s.get(x, path, grant)
	case method == "DELETE" && path == "/sessions":
		s.deleteSession(x, grant)
	case method == "POST" && path == "/events":
		if s.guarded(x) {
			s.post(x, grant)
		}
	default:
		respond(x, 404, corsFields, nil)
	}
}

func (s *Surface) get(x *serve.Exchange, path string, grant *auth.Grant) {
	switch path {
	case "/events", "/.well-known/aep":
		s.discover(x, grant)
	case "/socket":
		respond(x, 426, upgradeFields, []byte(serve.UpgradeRequired+"\n"))
	case "/connections":
		if s.guarded(x) && permitted(x, grant, auth.Observe) {
			s.connections(x, grant)
		}
	case "/sessions":
		if permitted(x, grant, auth.Observe) {
			s.sessions(x, grant)
		}
	case "/sessions/events":
		if permitted(x, grant, auth.Observe) {
			s.lastEvents(x, grant)
		}
	case "/stream":
		if s.guarded(x) && permitted(x, grant, auth.Observe) && !refuseRepeated(x, "filter", "capture") {
			s.stream(x, grant)
		}
	default:
		respond(x, 404, corsFields, nil)
	}
}

func respond(x *serve.Exchange, status int, fields []http1.Field, body []byte) {
	x.Respond(&http1.Response{Status: status, Fields: fields, Body: body, KeepAlive: true})
}

// isPreflight reports whether h is OPTIONS on a route that web pages may read.
func isPreflight(h *http1.Head) bool {
	switch string(h.Path) {
	case "/stream", "/connections", "/sessions", "/sessions/events", "/events", "/.well-known/aep":
		return string(h.Method) == "OPTIONS"
	}
	return false
}

// refuseRepeated answers 400 if one of names is repeated in the query, and
// reports whether it did. A proxy that appends such a parameter to restrict a
// client must not be overruled by the client's own.
func refuseRepeated(x *serve.Exchange, names ...string) bool {
	name := http1.RepeatedQuery(x.Head.RawQuery, names...)
	if name != "" {
		respond(x, 400, textCORSFields, []byte("the query parameter "+name+" is repeated\n"))
	}
	return name != ""
}

// guarded applies the origin guard of a relay without a token. On failure it
// answers 403 and names the setting to change (R38).
func (s *Surface) guarded(x *serve.Exchange) bool {
	err := s.checkGuard(x.Head)
	if err != nil {
		respond(x, 403, textCORSFields, []byte(err.Error()+"\n"))
	}
	return err == nil
}

func (s *Surface) checkGuard(h *http1.Head) error {
	if s.cfg.Auth.Enabled() {
		return nil
	}
	origin := h.Header("Origin")
	return s.cfg.Guard.Check(origin, origin != nil, h.Host, h.HasHost)
}

// discover serves the discovery document (R55). A page that the guard refuses
// gets it without the boot id, by which any site could recognise the visitor.
func (s *Surface) discover(x *serve.Exchange, grant *auth.Grant) {
	document := s.boot.Load().discovery
	if x.Head.Header("Origin") != nil && s.checkGuard(x.Head) != nil {
		document = aep.AppendDiscovery(nil, s.cfg.BufferEvents, "")
	} else if buffer := s.bufferEventsOf(grant); buffer != s.cfg.BufferEvents {
		document = aep.AppendDiscovery(nil, buffer, s.Boot())
	}
	respond(x, 200, jsonCORSFields, document)
}

// bufferEventsOf returns how many events a session keeps in g's fleet.
func (s *Surface) bufferEventsOf(g *auth.Grant) int {
	if f := s.fleets.find(g.Fleet); f != nil {
		return f.buffers.Config().EventsPerSession
	}
	return cmp.Or(s.cfg.Auth.FleetLimits(g.Fleet).BufferEvents, s.cfg.BufferEvents)
}

// healthz implements R50. grant is nil without a valid token.
func (s *Surface) healthz(x *serve.Exchange, grant *auth.Grant) {
	body := []byte(`{"ok":true`)
	if grant != nil {
		if counts, shown := s.CountsFor(grant); shown {
			body = appendCounts(append(body, ','), counts)
		}
	}
	respond(x, 200, jsonFields, append(body, '}'))
}

func appendCounts(dst []byte, c Counts) []byte {
	dst = append(dst, `"sessions":`...)
	dst = strconv.AppendInt(dst, int64(c.Sessions), 10)
	dst = append(dst, `,"subscribers":`...)
	dst = strconv.AppendInt(dst, c.Subscribers, 10)
	dst = append(dst, `,"connections":`...)
	dst = strconv.AppendInt(dst, c.Connections, 10)
	dst = append(dst, `,"uptime_s":`...)
	return strconv.AppendInt(dst, c.UptimeS, 10)
}

// connections implements R52. The list may be long, so it is made off the loop.
func (s *Surface) connections(x *serve.Exchange, grant *auth.Grant) {
	counts, _ := s.CountsFor(grant)
	err := x.Go(func() func(*serve.Exchange) {
		body, err := s.connectionsBody(grant, counts)
		return func(x *serve.Exchange) {
			if err != nil {
				respond(x, 500, textCORSFields, []byte("cannot list connections\n"))
				return
			}
			respond(x, 200, jsonCORSFields, body)
		}
	})
	if err != nil {
		unavailable(x, x.Worker().JobsReason(err))
	}
}

type connectionJSON struct {
	Role          string          `json:"role"`
	Identity      json.RawMessage `json:"identity"`
	Accepts       json.RawMessage `json:"accepts"`
	Sessions      []string        `json:"sessions"`
	Subscriptions int64           `json:"subscriptions"`
	Fleet         string          `json:"fleet,omitempty"`
}

// visibleSockets returns the sockets and claims that g may see (R648).
func (s *Surface) visibleSockets(g *auth.Grant) ([]*socket, map[*socket][]string) {
	list, sessions := s.sockets.greeted(), make(map[*socket][]string)
	s.eachClaim(g, func(session string, k *socket) bool {
		sessions[k] = append(sessions[k], session)
		return true
	})
	return slices.DeleteFunc(list, func(k *socket) bool {
		return !g.Sees(k.fleet.name) || g.Filter != nil && sessions[k] == nil
	}), sessions
}

func (s *Surface) connectionsBody(g *auth.Grant, c Counts) ([]byte, error) {
	list, sessions := s.visibleSockets(g)
	if g.Filter != nil {
		c.Connections = int64(len(list))
	}
	body := append([]byte(`{"ok":true,"relay":{`), appendCounts(nil, c)...)
	body = append(body, `,"control":`...)
	body = strconv.AppendBool(body, s.cfg.Auth.Enabled())
	body = append(body, `},"connections":[`...)
	for i, k := range list {
		if i > 0 {
			body = append(body, ',')
		}
		one, err := encodeConnection(k, sessions[k])
		if err != nil {
			return nil, err
		}
		body = append(body, one...)
	}
	body = append(body, `],"sse_subscribers":`...)
	body = strconv.AppendInt(body, c.Streams, 10)
	return append(body, '}'), nil
}

func encodeConnection(k *socket, sessions []string) ([]byte, error) {
	h := k.greeting.Load()
	c := connectionJSON{Role: h.Role, Identity: h.Identity, Sessions: sessions, Subscriptions: int64(k.subscriptions.Load())}
	if k.fleet.name != auth.DefaultFleet {
		c.Fleet = k.fleet.name
	}
	if sessions == nil {
		c.Sessions = []string{}
	}
	if accepts, ok := acceptsRaw(h); ok {
		c.Accepts = accepts
	}
	return sonicAPI.Marshal(&c)
}

// acceptsRaw returns the declared `accepts` as it was written.
func acceptsRaw(h *aep.Hello) (json.RawMessage, bool) {
	if h.Control == nil {
		return nil, false
	}
	var sc aep.Scanner
	if sc.Scan(h.Control) != nil {
		return nil, false
	}
	raw, ok := sc.RawMember("accepts")
	return bytes.Clone(raw), ok
}
