package mutations

// derivedTrials disable the conditions that keep totals from counting twice, or not at all.
var derivedTrials = []trial{
	{"internal/aep/summary", "OTelSession|Pair", map[string][]mutation{
		"internal/aep/summary/totals.go": {
			{"number that the other half lacks", "«other[i] > 0»", "true"},
			{"part beyond those that are looked up", "«!reports» && !slices.Contains", "false"},
			{"part among those that are looked up", "«!slices.Contains(p.parts, m)»", "true"},
			{"bound of an OpenTelemetry session's totals", "«len(l.unpaired) < maxUnpaired»", "true"},
			{"adoption by a later part", "«len(p.parts) != 1»", "len(p.parts) == 0"},
		},
	}},
	{"internal/aep/usage", "^Test", map[string][]mutation{
		"internal/aep/usage/load.go": {
			{"older extent", "«x.through > s.through»", "true"},
		},
		"internal/aep/usage/storage.go": {
			{"day that has changed since its save", "|| «!bytes.Equal(a, b)»", "false"},
		},
		"internal/aep/usage/fleettotals.go": {
			{"event that a day has counted", "«d != nil && d.written.covers(at)»", "d == nil && false"},
		},
		"internal/aep/usage/merge.go": {
			{"copy with the higher version wins", "«cmp.Compare(caughtUp.version, ours.version)»", "0"},
			{"finer copy stays", "«sum(low.coarse, high.version-low.version) < high.coarse»", "low.coarse < 0 && high.coarse < 0"},
		},
		"internal/aep/usage/receipt.go": {
			{"lost summary", "«s.Before < r.version»", "false"},
			{"new session under an old name", "«s.Millis <= r.forgotten.millis»", "true"},
		},
		"internal/aep/usage/bucket.go": {
			{"extent that reaches past the losses", "if «reachesPastLosses» {", "reachesPastLosses || true"},
		},
	}},
}

// modelMutations each break one promise of derived state. They show that the steps of the model
// in package derived still reach what it is meant to check.
var modelMutations = map[string][]mutation{
	"internal/aep/history/encode.go": {
		{"totals with each part of a save", "«j.log.catalog == nil» && !isLast", "true"},
	},
	"internal/aep/history/historystore/guard.go": {
		{"trim behind the mark", "return «r.number > g.mark»", "false"},
	},
	"internal/aep/summary/table.go": {
		{"event that a saved summary has", "«at.Compare(m.written) <= 0»", "false"},
	},
	"internal/aep/derived/totals.go": {
		{"pair that has left memory", "«!f.Summaries.MayLackPair(ev)»", "!f.Summaries.MayLackPair(ev) || f.Summaries.HighestSeq(ev.Session()) > 0"},
		{"totals of a relay that has erased", "«mark.At.Batch < deletion»", "true"},
	},
}
