package relay

import (
	"encoding/json"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/auth"
)

var reloadsFields = []http1.Field{
	{Name: "Content-Type", Value: "application/json"},
	{Name: "Cache-Control", Value: "no-store"},
}

// wantsReloads reports whether an operator of the whole relay asks for the failing
// reloads (R1514). Their causes name files, so nobody else gets them.
func (r *Relay) wantsReloads(x *serve.Exchange) bool {
	if string(x.Head.RawQuery) != admin.ReloadsQuery || !r.host.Auth.Enabled() {
		return false
	}
	header, _ := x.Head.Authorization()
	g, err := r.host.Auth.Authenticate(header, "", x.Now())
	return err == nil && g.Can(auth.Operate) && g.Filter == nil && g.Fleet == auth.DefaultFleet
}

// serveReloads lists what the relay cannot reload. It never blocks.
func (r *Relay) serveReloads(x *serve.Exchange) {
	list := admin.Reloads{Failing: []admin.FailedReload{}}
	for _, f := range r.files.Failures() {
		list.Failing = append(list.Failing, admin.FailedReload{Kind: f.Kind, Error: f.Cause})
	}
	for _, keys := range r.host.Auth.KeyStatus() {
		if keys.Err != nil {
			list.Failing = append(list.Failing, admin.FailedReload{Kind: admin.KindKeys, Issuer: keys.Issuer, Keys: keys.Keys, Error: keys.Err.Error()})
		}
	}
	body, _ := json.Marshal(list) // it has only texts and numbers
	x.Respond(&http1.Response{Status: 200, Fields: reloadsFields, Body: body, KeepAlive: true})
}
