package relay

import (
	"cmp"
	"maps"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/surface"
)

// ownName stands for the relay itself in the label "surface".
const ownName = "relay"

// route is a row of the routing table.
type route struct {
	surface string
	handler serve.Handler
	counter *serve.Route
}

// isUnknown reports whether r stands for the paths that have no route.
func (r *route) isUnknown() bool { return r.counter.Name == admin.OtherRoute }

// resolver finds the routes of a surface whose paths are not all fixed.
type resolver struct {
	resolve func(path []byte) []byte
	routes  map[string]*route
	unknown *route
}

// routeTable implements serve.Handler. It routes before any surface's rules apply,
// so those hold only on that surface's paths (S2). Immutable once it is made.
type routeTable struct {
	exact     map[string]*route
	resolvers []resolver
	unknown   *route
	all       []*route
	// rest answers what nobody claims. It is nil if no surface has surface.Rest.
	rest serve.Handler
	// home is the first surface.Hooks.Home, or nil.
	home    serve.Handler
	slashes *slashLog
}

// makeRoutes fills the table. Where two surfaces have the same path, the later wins.
func (r *Relay) makeRoutes() {
	t, v := &r.routes, newVerifier(r.host.Auth, r.cfg.Memory)
	t.exact = map[string]*route{}
	t.slashes = newSlashLog(r.log, r.logPath)
	t.unknown = t.add(ownName, admin.OtherRoute, handlerFunc(t.serveRest))
	for _, own := range config.OwnRoutes {
		t.exact[own.Path] = t.add(ownName, own.Path, handlerFunc(r.serveOwn))
	}
	for _, s := range r.surfaces {
		name, routes := s.module.Name(), map[string]*route{}
		for _, declared := range s.module.Routes() {
			var handler serve.Handler = s.Surface
			if declared.Grants {
				handler = v.before(handler, declared)
			}
			if declared.Path == surface.Rest {
				t.rest = handler
			} else {
				routes[declared.Path] = t.add(name, cmp.Or(declared.Label, declared.Path), handler)
			}
		}
		maps.Copy(t.exact, routes)
		if t.home == nil {
			t.home = s.Home
		}
		if s.Resolve != nil {
			t.resolvers = append(t.resolvers, resolver{s.Resolve, routes, t.add(name, admin.OtherRoute, s.Surface)})
		}
	}
}

// add makes a route. The statuses that operators alert on start at 0, because a
// rate misses the first value of a new series.
func (t *routeTable) add(surface, label string, handler serve.Handler) *route {
	r := &route{surface, handler, serve.NewRoute(label, 401, 500, 503)}
	t.all = append(t.all, r)
	return r
}

func (t *routeTable) find(path []byte) *route {
	if r := t.exact[string(path)]; r != nil {
		return r
	}
	for _, s := range t.resolvers {
		if name := s.resolve(path); name != nil {
			return cmp.Or(s.routes[string(name)], s.unknown)
		}
	}
	return t.unknown
}

// Serve implements serve.Handler.
func (t *routeTable) Serve(x *serve.Exchange) {
	r := t.find(x.Head.Path)
	if r.isUnknown() {
		t.slashes.check(t, x)
	}
	r.handler.Serve(x)
}

// counter implements serve.Config.Route.
func (t *routeTable) counter(path []byte) *serve.Route { return t.find(path).counter }

// responses returns the number of responses on the relay's own port.
func (t *routeTable) responses() map[admin.Response]int64 {
	counts := map[admin.Response]int64{}
	for _, r := range t.all {
		for status, n := range r.counter.Counts() {
			counts[admin.Response{Surface: r.surface, Route: r.counter.Name, Status: status}] = n
		}
	}
	return counts
}

// serveOwn serves config.OwnRoutes.
func (r *Relay) serveOwn(x *serve.Exchange) {
	switch {
	case wantsHome(x.Head) && r.routes.home != nil:
		r.routes.home.Serve(x)
	case wantsHome(x.Head), isProbe(x.Head, "/about"):
		r.serveAbout(x)
	case isProbe(x.Head, "/readyz") && r.wantsReloads(x):
		r.serveReloads(x)
	case isProbe(x.Head, "/readyz") && r.wantsStorage(x):
		r.serveStorage(x)
	case isProbe(x.Head, "/readyz"):
		r.serveReady(x)
	default:
		r.routes.serveRest(x)
	}
}

var (
	healthFields   = []http1.Field{{Name: "Content-Type", Value: "application/json"}}
	notFoundFields = []http1.Field{{Name: "Access-Control-Allow-Origin", Value: "*"}}
)

// serveRest answers a request that no route claims. Without a surface for those,
// only /healthz is left (R17).
func (t *routeTable) serveRest(x *serve.Exchange) {
	switch {
	case t.rest != nil:
		t.rest.Serve(x)
	case isProbe(x.Head, "/healthz"):
		x.Respond(&http1.Response{Status: 200, Fields: healthFields, Body: []byte(`{"ok":true}`), KeepAlive: true})
	default:
		x.Respond(&http1.Response{Status: 404, Fields: notFoundFields, KeepAlive: true})
	}
}

// isProbe reports whether a request is a GET or HEAD of path.
func isProbe(h *http1.Head, path string) bool {
	return string(h.Path) == path && h.RouteMethod() == "GET"
}
