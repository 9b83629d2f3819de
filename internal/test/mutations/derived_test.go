package mutations

// derivedTrials disable the conditions that keep totals from counting twice, or not at all.
var derivedTrials = []trial{
	{"internal/aep/summary", "Twin|Pair", map[string][]mutation{
		"internal/aep/summary/totals.go": {
			{"number that the other half lacks", "«other[i] > 0»", "true"},
			{"part beyond those that are sought", "«!reports» && !slices.Contains", "false"},
			{"part among those that are sought", "«!slices.Contains(p.parts, m)»", "true"},
			{"bound of a twin's totals", "«len(l.unpaired) < maxUnpaired»", "true"},
			{"adoption by a later part", "«len(p.parts) != 1»", "len(p.parts) == 0"},
		},
	}},
}
