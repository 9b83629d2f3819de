package syncserver

import (
	"bytes"
	"crypto/subtle"
	"errors"
	"maps"
	"slices"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/codec/syncwire"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/surface"
	"github.com/sluice-relay/sluice/internal/sync/syncstore"
)

// route holds the handlers of one path (S1).
type route struct {
	allow string // value of Allow
	// reserves is surface.Route.Reserves.
	reserves string
	// open routes need no token.
	open bool
	// serve has a handler for each method, called if the token is well-formed.
	serve map[string]func(*Surface, *request)
}

// request is a parsed request head, valid while it is being served.
type request struct {
	x    *serve.Exchange
	head *http1.Head
	// token is the bearer token. auth has its hash and, on routes that have one in
	// the query, the owner.
	token []byte
	auth  syncstore.Auth
	tail  string // the hash of a chunk's path

	registration []byte // the registration token in the path, or nil
}

var (
	routes = map[string]*route{
		"/v1/events":          {allow: "GET, HEAD, POST, OPTIONS", reserves: "/v1", serve: map[string]func(*Surface, *request){"GET": (*Surface).pull, "POST": (*Surface).push}},
		"/v1/events/wait":     {allow: "GET, HEAD, OPTIONS", serve: map[string]func(*Surface, *request){"GET": (*Surface).wait}},
		"/v1/streams/compact": {allow: "POST, OPTIONS", serve: map[string]func(*Surface, *request){"POST": (*Surface).compactStreams}},
		"/v1/blobs/delete":    {allow: "POST, OPTIONS", serve: map[string]func(*Surface, *request){"POST": (*Surface).deleteBlobs}},
		"/v1/owner/close":     {allow: "POST, OPTIONS", serve: map[string]func(*Surface, *request){"POST": (*Surface).closeOwner}},
		"/v1/status":          {allow: "GET, HEAD, OPTIONS", serve: map[string]func(*Surface, *request){"GET": (*Surface).status}},
		"/v1/usage":           {allow: "GET, HEAD, OPTIONS", serve: map[string]func(*Surface, *request){"GET": (*Surface).usage}},
		"/health":             {allow: "GET, HEAD, OPTIONS", reserves: "/health", open: true, serve: map[string]func(*Surface, *request){"GET": (*Surface).health}},
	}
	blobRoute = &route{allow: "GET, HEAD, PUT, OPTIONS", serve: map[string]func(*Surface, *request){
		"GET": (*Surface).getBlob, "PUT": (*Surface).putBlob,
	}}
	adminRoute = &route{allow: "POST, OPTIONS", serve: map[string]func(*Surface, *request){"POST": (*Surface).adminCompact}}
)

const (
	blobPrefix = "/v1/blobs/"
	adminPath  = "/v1/admin/compact"
)

var blobRouteName = []byte(blobPrefix + "{hash}")

// Routes returns the surface's rows of the relay's routing table.
func Routes() []surface.Route {
	list := []surface.Route{{Path: string(blobRouteName)}, {Path: adminPath}}
	for _, path := range slices.Sorted(maps.Keys(routes)) {
		list = append(list, surface.Route{Path: path, Reserves: routes[path].reserves})
	}
	return list
}

// Resolve implements surface.Hooks.Resolve. It strips the base path, registration
// token and chunk hash. Any goroutine.
func (s *Surface) Resolve(path []byte) []byte {
	rest, _ := s.trimBasePath(path)
	if bytes.HasPrefix(rest, []byte(blobPrefix)) {
		return blobRouteName
	}
	return rest
}

// Owns reports whether a raw request path belongs to this surface, even if it
// has no route (S2). Any goroutine.
func (s *Surface) Owns(path []byte) bool { return s.Resolve(path) != nil }

// trimBasePath strips the base path and the registration token from path. rest
// is nil if the path is not this surface's.
func (s *Surface) trimBasePath(path []byte) (rest, registration []byte) {
	for _, base := range s.cfg.BasePaths {
		if after, found := bytes.CutPrefix(path, []byte(base)); found {
			if rest, registration = cutRegistration(after); own(rest) {
				return rest, registration
			}
		}
	}
	if rest, registration = cutRegistration(path); own(rest) {
		return rest, registration
	}
	return nil, nil
}

func own(path []byte) bool {
	return bytes.HasPrefix(path, []byte("/v1/")) || string(path) == "/health"
}

// find returns the route for a path, or nil. For a chunk, tail is the rest of
// the path.
func (s *Surface) find(path []byte) (r *route, tail string) {
	if r := routes[string(path)]; r != nil {
		return r, ""
	}
	if hash, ok := bytes.CutPrefix(path, []byte(blobPrefix)); ok && len(hash) > 0 && bytes.IndexByte(hash, '/') < 0 {
		return blobRoute, string(hash)
	}
	if string(path) == adminPath && s.cfg.AdminToken != "" {
		return adminRoute, ""
	}
	return nil, ""
}

// Serve implements serve.Handler for the paths of Owns. The order is S16's:
// route, method, token present; the rest is up to the route.
func (s *Surface) Serve(x *serve.Exchange) {
	s.requests.Add(1)
	h := x.Head
	method := h.RouteMethod()
	if method == "OPTIONS" {
		fields := preflightFields
		if h.Lists("Access-Control-Request-Headers", "content-encoding") {
			fields = gzipPreflightFields
		}
		x.Respond(&http1.Response{Status: 204, Fields: fields, KeepAlive: true})
		return
	}
	path, registration := s.trimBasePath(h.Path)
	r, tail := s.find(path)
	if r == nil {
		s.refuse(x, syncwire.NotFound, "no such route")
		return
	}
	handler := r.serve[method]
	if handler == nil {
		fields := with(jsonFields, http1.Field{Name: "Allow", Value: r.allow})
		s.refusedWith(x, syncwire.MethodNotAllowed, fields, "method not allowed; use one of: "+r.allow)
		return
	}
	rq := &request{x: x, head: h, tail: tail, registration: registration}
	if !r.open {
		if rq.token = bearer(h); rq.token == nil {
			s.refuse(x, syncwire.Unauthorized, unlessInvitation(h, "a bearer token is needed"))
			return
		}
		rq.auth.Hash = syncwire.TokenHash(rq.token)
		if auth.SentInvitation(rq.token) { // an owner may choose any token, so it can be right
			rq.auth.Mismatch = errInvitation
		}
	}
	handler(s, rq)
}

var errInvitation = errors.New(auth.InvitationElsewhere)

// unlessInvitation returns why a request's token is refused (R2817).
func unlessInvitation(h *http1.Head, why string) string {
	if value, _ := h.Authorization(); auth.SentInvitation(value) {
		return auth.InvitationElsewhere
	}
	return why
}

// bearer returns the token of a request (S10), nil if it is missing or malformed.
func bearer(h *http1.Head) []byte {
	value, agree := h.Authorization()
	if !agree {
		return nil
	}
	token, ok := syncwire.Bearer(value)
	if !ok {
		return nil
	}
	return token
}

// withOwner takes the owner from the query, or answers 400 (S11). Then the
// request's auth is complete.
func (s *Surface) withOwner(rq *request) bool {
	owner, err := syncwire.ParseOwner(rq.head.RawQuery)
	if err != nil {
		s.refuse(rq.x, syncwire.BadRequest, err.Error())
		return false
	}
	rq.auth.Owner = owner
	return true
}

// adminCompact compacts all owners at an operator's request (S47).
func (s *Surface) adminCompact(rq *request) {
	if subtle.ConstantTimeCompare(rq.token, []byte(s.cfg.AdminToken)) != 1 {
		s.refuse(rq.x, syncwire.Unauthorized, unlessInvitation(rq.head, "the admin token is wrong"))
		return
	}
	x, l := rq.x, rq.x.Loop()
	x.Keep()
	s.store.CompactAllAsync(func(r syncstore.Reclaimed, err error) {
		l.PostOrLater(func() { s.answerReclaimed(x, r, err) })
	})
}
