package aepserver

import (
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/auth"
)

// healthz implements R50. grant is nil without a valid token.
func (s *Surface) healthz(x *serve.Exchange, grant *auth.Grant) {
	body := []byte(`{"ok":true`)
	if grant != nil {
		if counts, shown := s.CountsFor(grant); shown {
			body = counts.Append(append(body, ','))
		}
	}
	respond(x, 200, jsonFields, append(body, '}'))
}

// connections implements R52. The list may be long, so it is made off the loop.
func (s *Surface) connections(x *serve.Exchange, grant *auth.Grant) {
	err := x.Go(func() func(*serve.Exchange) {
		body := s.Connections(grant)
		return func(x *serve.Exchange) { respond(x, 200, jsonCORSFields, body) }
	})
	if err != nil {
		unavailable(x, x.Worker().JobsReason(err))
	}
}
