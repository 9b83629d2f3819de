package relay

import (
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/relay/config"
)

// owner is a surface that has paths of its own.
type owner interface {
	serve.Handler
	// Owns reports whether the surface serves a raw path.
	Owns(path []byte) bool
	// Refusals implements serve.Config.Refusals. It returns nil for other paths.
	Refusals(path []byte) serve.Refusal
}

// owners returns the surfaces with paths of their own, in the order in which
// they are asked.
func (r *Relay) owners() (list []owner) {
	if r.aepws != nil {
		list = append(list, r.aepws.surface)
	}
	if r.sync != nil {
		list = append(list, r.sync)
	}
	if r.firehose != nil {
		list = append(list, r.firehose.surface)
	}
	return list
}

// handler routes a request to the home page, to the surface that owns its path,
// to /readyz, or else to the aep surface.
func (r *Relay) handler() serve.Handler {
	v := newVerifier(r.auth)
	var rest serve.Handler = noSurface{}
	if r.cfg.Serves(config.SurfaceAEP) {
		rest = v.before(r.surface)
	}
	owners := r.owners()
	for i, o := range owners {
		if r.aepws != nil && o == r.aepws.surface { // the others have their own tokens
			owners[i] = verifiedOwner{o, v}
		}
	}
	return &router{owners: owners, ready: r.serveReady, home: r.serveHome, rest: rest}
}

// refusals implements serve.Config.Refusals.
func (r *Relay) refusals(path []byte) serve.Refusal {
	for _, o := range r.owners() {
		if refusal := o.Refusals(path); refusal != nil {
			return refusal
		}
	}
	return nil
}

// noSurface implements serve.Handler in place of the AEP surface when that is
// off. Of its routes only /healthz is left (R17).
type noSurface struct{}

var (
	healthFields   = []http1.Field{{Name: "Content-Type", Value: "application/json"}}
	notFoundFields = []http1.Field{{Name: "Access-Control-Allow-Origin", Value: "*"}}
)

// Serve implements serve.Handler.
func (noSurface) Serve(x *serve.Exchange) {
	if isProbe(x.Head, "/healthz") {
		x.Respond(&http1.Response{Status: 200, Fields: healthFields, Body: []byte(`{"ok":true}`), KeepAlive: true})
		return
	}
	x.Respond(&http1.Response{Status: 404, Fields: notFoundFields, KeepAlive: true})
}

// isProbe reports whether a request is a GET or HEAD of path.
func isProbe(h *http1.Head, path string) bool {
	return string(h.Path) == path && h.RouteMethod() == "GET"
}

// router implements serve.Handler. It routes before any surface's rules apply,
// so those hold only on that surface's paths (S2). Immutable.
type router struct {
	owners []owner
	ready  func(*serve.Exchange)
	home   func(*serve.Exchange)
	rest   serve.Handler
}

// Serve implements serve.Handler.
func (m *router) Serve(x *serve.Exchange) {
	if wantsHome(x.Head) {
		m.home(x)
		return
	}
	for _, o := range m.owners {
		if o.Owns(x.Head.Path) {
			o.Serve(x)
			return
		}
	}
	if isProbe(x.Head, "/readyz") {
		m.ready(x)
		return
	}
	m.rest.Serve(x)
}
