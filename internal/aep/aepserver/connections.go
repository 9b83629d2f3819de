package aepserver

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/listing"
	"github.com/sluice-relay/sluice/internal/auth"
)

// healthz implements GET /healthz. It always answers 200, because probes have no token. The
// body includes the relay's counts only for a grant that may see them (R50). grant is nil
// without a valid token.
func (s *Surface) healthz(x *serve.Exchange, grant *auth.Grant) {
	body := []byte(`{"ok":true`)
	if grant != nil {
		if counts, shown := s.CountsFor(grant); shown {
			body = counts.Append(append(body, ','))
		}
	}
	respond(x, 200, jsonFields, append(body, '}'))
}

// connections implements GET /connections, whole or in pages (R52). With limit=0 it lists
// none, so it need not wait for the fleet's other queries.
func (s *Surface) connections(x *serve.Exchange, grant *auth.Grant) {
	if refuseRepeated(x, "limit", "page") {
		return
	}
	limit, _ := http1.QueryValue(x.Head.RawQuery, "limit")
	token, _ := http1.QueryValue(x.Head.RawQuery, "page")
	count, countErr := strconv.Atoi(cmp.Or(limit, "0"))
	from, tokenErr := strconv.ParseUint(cmp.Or(token, "0"), 10, 64)
	switch {
	case countErr != nil || count < 0 || count > maxQueryCount:
		respond(x, 400, textCORSFields, fmt.Appendf(nil, "limit must be a whole number from 0 to %d (fixed limit)\n", maxQueryCount))
	case tokenErr != nil || (token != "" && count == 0):
		respond(x, 400, textCORSFields, []byte("page must be the value of next in the previous response, and needs a limit\n"))
	case limit != "" && count == 0:
		respond(x, 200, queryFields, s.NoConnections(grant))
	default:
		s.runInQueue(x, grant, jsonType.Value, func(queue *listing.Queue) ([]byte, error) {
			return s.queries.Connections(queue, grant, listing.ConnectionPage{Count: count, From: from}), nil
		})
	}
}
