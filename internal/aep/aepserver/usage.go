package aepserver

import (
	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/aep/listing"
	"github.com/sluice-relay/sluice/internal/aep/usage"
	"github.com/sluice-relay/sluice/internal/aep/usage/breakdown"
	"github.com/sluice-relay/sluice/internal/auth"
)

// getUsage implements GET /usage (R2310).
func (s *Surface) getUsage(x *serve.Exchange, g *auth.Grant) {
	value := func(name string) string {
		text, _ := http1.QueryValue(x.Head.RawQuery, name)
		return text
	}
	fleet := value("fleet")
	q, invalid := breakdown.ParseQuery(value, x.Now())
	switch refusal := listing.MayReadUsage(g, fleet); {
	case !s.guarded(x) || refuseRepeated(x, "fleet") || refuseRepeated(x, breakdown.Parameters...):
	case refusal != nil:
		forbid(x, -1, refusal.Error())
	case !s.hub.Usage.AreKept():
		respond(x, 404, textCORSFields, []byte("this relay keeps no totals of usage ("+usage.EnvDays+" is 0)\n"))
	case value("filter") != "": // a proxy may have added it to restrict the client
		respond(x, 400, textCORSFields, []byte("the totals cover a whole fleet, and take no filter\n"))
	case invalid != nil:
		respond(x, 400, textCORSFields, []byte(invalid.Error()+"\n"))
	default:
		s.runInLane(x, g, q.Format.ContentType(), func(ln *listing.Lane) ([]byte, error) {
			return s.queries.Usage(ln, g, fleet, q, s.outage().Outdated), nil
		})
	}
}
