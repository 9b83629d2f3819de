package sessions

import (
	"cmp"
	"strings"

	"github.com/sluice-relay/sluice/internal/aep/pairing"
)

// mergePairs shows a tool that reports through both an adapter and OpenTelemetry
// only once: it leaves out each OpenTelemetry session that is paired with an
// adapter's sessions. The latest of those gets the usage that OpenTelemetry reports
// beyond their sum (R1246). An OpenTelemetry session of another owner stays separate
// (R1747). mergePairs keeps the order, and changes none of its arguments.
func mergePairs(all []*Session) (kept []*Session) {
	type pair struct {
		otel, latest *Session
		part         uint32 // of latest
		counted      Usage  // by the adapter's sessions, in otel's currency
	}
	pairs := map[key]*pair{}
	for _, s := range all {
		if id, isOTel := pairing.CutOTelSuffix(s.Name); isOTel {
			pairs[key{s.Fleet, id}] = &pair{otel: s, counted: Usage{Currency: s.Usage.Currency}}
		}
	}
	for _, s := range all {
		id, part, ok := pairing.Find(s.Name, func(id string) bool { return pairs[key{s.Fleet, id}] != nil })
		if !ok {
			continue
		}
		p := pairs[key{s.Fleet, id}]
		if p.otel.Owner != "" && p.otel.Owner != s.Owner {
			continue
		}
		p.counted = p.counted.plus(s.Usage)
		if part > p.part {
			p.latest, p.part = s, part
		}
	}
	replaced := map[*Session]*Session{}
	for _, p := range pairs {
		if p.latest != nil {
			both := *p.latest
			both.Usage = both.Usage.plus(p.otel.Usage.beyond(p.counted))
			both.Incomplete = both.Incomplete || p.otel.Incomplete
			replaced[p.latest], replaced[p.otel] = &both, nil
		}
	}
	for _, s := range all {
		if other, ok := replaced[s]; !ok {
			kept = append(kept, s)
		} else if other != nil {
			kept = append(kept, other)
		}
	}
	return kept
}

// plus adds no cost of another currency.
func (u Usage) plus(v Usage) Usage {
	u.InputTokens += v.InputTokens
	u.OutputTokens += v.OutputTokens
	u.Currency = cmp.Or(u.Currency, v.Currency)
	if strings.EqualFold(u.Currency, v.Currency) {
		u.Cost += v.Cost
	}
	return u
}

// beyond returns by how much each number of u exceeds that of v.
func (u Usage) beyond(v Usage) Usage {
	return Usage{max(u.InputTokens-v.InputTokens, 0), max(u.OutputTokens-v.OutputTokens, 0), max(u.Cost-v.Cost, 0), u.Currency}
}
