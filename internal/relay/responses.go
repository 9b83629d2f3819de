package relay

import (
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/aep/aepserver"
	"github.com/sluice-relay/sluice/internal/firehose/firehoseserver"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/sync/syncserver"
)

// aepwsRoute names the only route of aepws, wherever it is mounted.
const aepwsRoute = "/aep"

// routeSet holds the response counters of one surface by route name. Immutable.
type routeSet map[string]*serve.Route

// newRouteSet starts the statuses that operators alert on at 0, because a rate
// misses the first value of a new series.
func newRouteSet(names ...string) routeSet {
	set := routeSet{}
	for _, name := range names {
		set[name] = serve.NewRoute(name, 401, 500, 503)
	}
	return set
}

func (s routeSet) find(name []byte) *serve.Route {
	if route := s[string(name)]; route != nil {
		return route
	}
	return s[admin.OtherRoute]
}

// routeSets has a nil set for each surface that is off.
type routeSets struct{ relay, aep, aepws, sync, firehose routeSet }

func (r *Relay) makeRoutes() {
	r.routes.relay = newRouteSet("/", "/healthz", "/readyz", admin.OtherRoute)
	if r.cfg.Serves(config.SurfaceAEP) {
		r.routes.aep = newRouteSet(aepserver.RouteNames()...)
	}
	if r.aepws != nil {
		r.routes.aepws = newRouteSet(aepwsRoute)
	}
	if r.sync != nil {
		r.routes.sync = newRouteSet(append(syncserver.RouteNames(), admin.OtherRoute)...)
	}
	if r.firehose != nil {
		r.routes.firehose = newRouteSet(append(firehoseserver.RouteNames(), admin.OtherRoute)...)
	}
}

// route implements serve.Config.Route. It asks the surfaces in the router's order.
func (r *Relay) route(path []byte) *serve.Route {
	switch {
	case r.aepws != nil && r.aepws.surface.Owns(path):
		return r.routes.aepws[aepwsRoute]
	case r.sync != nil && r.sync.Owns(path):
		return r.routes.sync.find(r.sync.RouteName(path))
	case r.firehose != nil && r.firehose.surface.Owns(path):
		return r.routes.firehose.find(path)
	}
	if route := r.routes.aep[string(path)]; route != nil {
		return route
	}
	return r.routes.relay.find(path)
}

// responses returns the number of responses on the relay's own port.
func (r *Relay) responses() map[admin.Response]int64 {
	s, counts := &r.routes, map[admin.Response]int64{}
	for surface, set := range map[string]routeSet{"relay": s.relay, "aep": s.aep, "aepws": s.aepws, "sync": s.sync, "firehose": s.firehose} {
		for name, route := range set {
			for status, n := range route.Counts() {
				counts[admin.Response{Surface: surface, Route: name, Status: status}] = n
			}
		}
	}
	return counts
}
