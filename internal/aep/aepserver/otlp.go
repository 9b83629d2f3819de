package aepserver

import (
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/codec/otlp"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/otlpintake"
	"github.com/sluice-relay/sluice/internal/auth"
)

func isExport(h *http1.Head) bool {
	_, ok := otlp.SignalOf(string(h.Path))
	return ok
}

// serveExport hands a request to the intake. grant and err are the results of
// authenticate.
func (s *Surface) serveExport(x *serve.Exchange, grant *auth.Grant, err error) {
	w, client := s.worker(x.Worker()), x.ClientAddr()
	s.exports.Serve(x, otlpintake.Call{
		Worker: w.Worker, Grant: grant, AuthErr: err, GuardErr: s.checkGuard(x.Head),
		Limits: s.cfg.Exports,
		LogRefusal: func(r *otlpintake.Refusal) {
			var from sender
			if r.Event != nil {
				from = senderOfEvent(r.Event)
			}
			s.logRefusal(grant, from, "otlp", client, w.Loop().Now(), r.Reason)
		},
	})
}
