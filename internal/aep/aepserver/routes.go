package aepserver

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/store"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/surface"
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

// route is a row of the route table (R31).
type route struct {
	reserves  string // see surface.Route
	paced     bool
	pacedWith string
	cors      bool // web pages may read it, so it answers preflights
	public    bool // it needs no token
	methods   methods
}

type (
	routeHandler func(*Surface, *serve.Exchange, *auth.Grant)
	methods      map[string]routeHandler
)

// routes maps each path to its handlers. It is set by init, because the handlers refer to it,
// which would be an initialization cycle. It lacks /healthz, which the relay serves even when
// its AEP endpoints are off.
var routes map[string]route

func init() {
	routes = map[string]route{
		"/.well-known/aep": {reserves: "/.well-known", cors: true, methods: methods{"GET": (*Surface).discover}},
		"/events":          {reserves: "/events", cors: true, methods: methods{"GET": (*Surface).discover, "POST": (*Surface).postEvents}},
		"/stream":          {reserves: "/stream", paced: true, cors: true, methods: methods{"GET": (*Surface).getStream}},
		"/socket":          {reserves: "/socket", methods: methods{"GET": (*Surface).requireUpgrade}},
		"/connections":     {reserves: "/connections", cors: true, methods: methods{"GET": (*Surface).getConnections}},
		"/cursor":          {cors: true, methods: methods{"GET": (*Surface).getCursorStatus}},
		"/sessions":        {pacedWith: "watch", cors: true, methods: methods{"GET": (*Surface).getSessions, "DELETE": (*Surface).deleteSession}},
		"/sessions/events": {cors: true, methods: methods{"GET": (*Surface).getLastEvents}},
		"/questions":       {cors: true, methods: methods{"GET": (*Surface).listQuestions, "POST": (*Surface).postQuestion, "DELETE": (*Surface).withdrawQuestion}},
		"/usage":           {cors: true, methods: methods{"GET": (*Surface).getUsage}},
		"/fleets":          {cors: true, methods: methods{"GET": (*Surface).getFleets, "DELETE": (*Surface).eraseFleet}},
		"/devices":         {methods: methods{"POST": (*Surface).devices, "DELETE": (*Surface).devices}},
		"/devices/test":    {methods: methods{"POST": (*Surface).devices}},
		"/openapi.json":    {cors: true, public: true, methods: methods{"GET": (*Surface).describe}},
		"/client.mjs":      {cors: true, public: true, methods: methods{"GET": (*Surface).serveClient}},
		// serveExport takes all methods, and words its refusals as OTLP does.
		"/v1/logs": {}, "/v1/traces": {}, "/v1/metrics": {},
	}
}

// Routes returns the surface's rows of the relay's routing table.
func Routes() []surface.Route {
	list := []surface.Route{{Path: surface.Rest, Grants: true}}
	for _, path := range slices.Sorted(maps.Keys(routes)) {
		r := routes[path]
		list = append(list, surface.Route{Path: path, Reserves: r.reserves, Grants: true, Paced: r.paced, PacedWith: r.pacedWith})
	}
	return list
}

// Serve implements serve.Handler. The order of its decisions is part of the contract (R30).
// Probes and public files need no token. Neither does a preflight, because a browser sends
// it without one. The token is checked before the route, so a client without one gets 401
// for any other path, and does not learn which exist.
func (s *Surface) Serve(x *serve.Exchange) {
	h := x.Head
	method, path := h.RouteMethod(), string(h.Path)
	grant, err := s.authenticate(x)
	if err == nil && s.hub.NoteRequest(grant.Fleet) { // the hub bounds the number of accounts
		x.ChargeTo(grant.Fleet)
	}
	if err == nil && s.cfg.Auth.UsesReserve(grant) && !h.IsWebSocketUpgrade() {
		x.CloseAfterResponse() // idle connections belong to no fleet, and would fill the reserve (R3503)
	}
	r := routes[path]
	switch handle := r.methods[method]; {
	case method == "GET" && path == "/healthz":
		s.healthz(x, grant)
	case r.public && handle != nil:
		handle(s, x, grant)
	case isExport(h):
		// An exporter needs its refusals in OTLP's own format, so this gets err too.
		s.serveExport(x, grant, err)
	case isPreflight(h):
		respond(x, 204, preflightFieldsFor(h), nil)
	default:
		s.servePrivate(x, handle, grant, err)
	}
}

// servePrivate answers a request that needs a grant. handle is nil if no route
// matches, and err is why the request has no grant.
func (s *Surface) servePrivate(x *serve.Exchange, handle routeHandler, grant *auth.Grant, err error) {
	if refuseRepeated(x, "access_token") {
		return
	}
	switch h := x.Head; {
	case errors.Is(err, auth.ErrBusy):
		// The token could not be checked just now, or its fleet is temporarily not served. A
		// 401 would make the client discard a good token.
		s.retryLater(x, 503, err.Error())
	case err != nil:
		// An upgrade that is refused ends its connection (R300).
		refuseToken(x, err, !h.IsWebSocketUpgrade())
	case s.store.Restoring():
		// Memory has only a part of the history, so lists and replays would be wrong, and the
		// owners of sessions are not known.
		s.retryLater(x, 503, store.RestoringReason)
	case string(h.Path) == "/socket" && h.IsWebSocketUpgrade():
		if s.guarded(x) && !refuseParameters(x) {
			s.upgrade(x, grant)
		}
	case handle != nil:
		if !refuseParameters(x) {
			s.logIgnoredParameters(x, grant)
			handle(s, x, grant)
		}
	default:
		respond(x, 404, corsFields, nil)
	}
}

func (s *Surface) postEvents(x *serve.Exchange, grant *auth.Grant) {
	if s.guarded(x) {
		s.post(x, grant)
	}
}

func (s *Surface) getStream(x *serve.Exchange, grant *auth.Grant) {
	if s.guarded(x) && permitted(x, grant, auth.Observe) && !refuseRepeated(x, "filter", "capture") {
		s.stream(x, grant)
	}
}

func (*Surface) requireUpgrade(x *serve.Exchange, _ *auth.Grant) {
	respond(x, 426, upgradeFields, []byte(serve.UpgradeRequired+"\n"))
}

func (s *Surface) getConnections(x *serve.Exchange, grant *auth.Grant) {
	if s.guarded(x) && permitted(x, grant, auth.Observe) {
		s.connections(x, grant)
	}
}

func (s *Surface) getSessions(x *serve.Exchange, grant *auth.Grant) {
	if !permitted(x, grant, auth.Observe) {
		return
	}
	if asksToWatch(x.Head) {
		s.watchSessions(x, grant)
	} else {
		s.sessions(x, grant)
	}
}

func (s *Surface) getLastEvents(x *serve.Exchange, grant *auth.Grant) {
	if permitted(x, grant, auth.Observe) {
		s.lastEvents(x, grant)
	}
}

func (s *Surface) devices(x *serve.Exchange, grant *auth.Grant) {
	s.cfg.Devices(x, grant, s.checkGuard(x.Head))
}

func respond(x *serve.Exchange, status int, fields []http1.Field, body []byte) {
	x.Respond(&http1.Response{Status: status, Fields: fields, Body: body, KeepAlive: true})
}

// isPreflight reports whether h is OPTIONS on a route that web pages may read.
func isPreflight(h *http1.Head) bool {
	return string(h.Method) == "OPTIONS" && routes[string(h.Path)].cors
}

// preflightFieldsFor keeps pages from asking kept questions. A browser sends a POST whatever
// methods are listed, also on the strength of an earlier preflight for a GET.
func preflightFieldsFor(h *http1.Head) []http1.Field {
	switch {
	case string(h.Path) != "/questions":
		return preflightFields
	case string(h.Header("Access-Control-Request-Method")) != "GET":
		return nil
	}
	return append(slices.Clone(preflightFields[:3]), http1.Field{Name: "Access-Control-Max-Age", Value: "0"})
}

// refuseRepeated answers 400 if one of the named query parameters appears with different
// values, and reports whether it did. A proxy may append such a parameter to restrict a
// client, and the client must not be able to override that with its own.
func refuseRepeated(x *serve.Exchange, names ...string) bool {
	name := http1.RepeatedQuery(x.Head.RawQuery, names...)
	if name != "" {
		respond(x, 400, textCORSFields, []byte("the query parameter "+name+" is repeated with different values\n"))
	}
	return name != ""
}

// guarded reports whether a request passes the origin guard, which protects a relay without a
// token from requests by foreign web pages. If not, it answers 403 and names the setting to
// change (R38).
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

// discover serves the discovery document (R55). A web page whose origin is not allowed gets it
// without the boot id, which any site could otherwise use to recognise the visitor.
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
	if f := s.hub.Find(g.Fleet); f != nil {
		return f.Buffers.Config().EventsPerSession
	}
	return cmp.Or(s.cfg.Auth.FleetLimits(g.Fleet).BufferEvents, s.cfg.BufferEvents)
}
