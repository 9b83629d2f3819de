package report

import (
	"slices"
	"strings"
)

// figure is one row of the summary. It has a value for each part.
type figure struct {
	scenario, measure string
	text              func(float64) string
	parts             []part
}

// figures returns the rows of the summary.
func figures() []figure {
	relay := func(scenario string) Key { return Key{scenario, TargetSluice} }
	one := func(label, scenario string) part {
		return part{label, relay(scenario), Key{scenario, TargetFloor}, CPUPerDelivery}
	}
	return []figure{
		{"one event in flight", "CPU per delivery against the write(2) floor", textRatio, []part{
			one("1k", FanoutWS1kOne), one("10k", FanoutWS10kOne), one("19k", FanoutWS19kOne),
		}},
		{"32 in flight, 10k", "deliveries/s against the coalesced floor", textRatio, []part{
			{"", relay(FanoutWS10kSat), Key{FanoutWS10kSat, TargetFloorCat}, DeliveriesPerSecond},
		}},
		{
			"32 in flight, 10k", "deliveries/s against each goroutine-per-connection rival", textRatio,
			againstRivals(fanOutRivals, FanoutWS10kSat, DeliveriesPerSecond),
		},
		{"300k deliveries/s offered, 1k", "achieved", textPercent, []part{{of: relay(Paced1k), measure: Achieved}}},
		{"300k deliveries/s offered, 1k", "p99 against the coalesced floor's", textRatio, []part{
			{"", relay(Paced1k), Key{Paced1k, TargetFloorCat}, P99},
		}},
		{"10,000 own-session filters", "CPU per event", textNanos, []part{{of: relay(Filters10k), measure: CPUPerEvent}}},
		{"10,000 own-session filters", "CPU per event against 10 filters", textRatio, []part{
			{"", relay(Filters10k), relay(Filters10), CPUPerEvent},
		}},
		{"100 filters of 100 consumers", "allocations per delivery", textSmall, []part{{of: relay(Filters100x100), measure: AllocsPerDelivery}}},
		{"idle, 10k", "resident memory per connection", textBytes, []part{
			{label: "WebSocket", of: relay(IdleWS10k), measure: IdleBytesPerConn},
			{label: "SSE", of: relay(IdleSSE10k), measure: IdleBytesPerConn},
		}},
		{"NDJSON ingest, 100 x 600 B", "CPU per event", textNanos, []part{{of: relay(IngestNDJSON), measure: CPUPerEvent}}},
		{"NDJSON ingest, 100 x 600 B", "CPU per event against each rival", textRatio, againstRivals(ingestRivals, IngestNDJSON, CPUPerEvent)},
		{"20 stalled among 200", "healthy p99 against none stalled", textRatio, []part{{"", relay(Stalled20), relay(StalledNone), P99}}},
		{"all readers slightly behind, 5k", "CPU per delivery against readers that keep up", textRatio, []part{
			{"", relay(Behind5k), relay(Behind5kRoom), CPUPerDelivery},
		}},
	}
}

// againstRivals compares the relay with each rival in one scenario.
func againstRivals(rivals []string, scenario string, m Measure) []part {
	var parts []part
	for _, rival := range rivals {
		parts = append(parts, part{rival, Key{scenario, TargetSluice}, Key{scenario, rival}, m})
	}
	return parts
}

// part is a measure of the relay, divided by that of against unless that is zero.
type part struct {
	label       string
	of, against Key
	measure     Measure
}

// read returns the part's value, the relay's faults instead if it has any
// (REPORT-4), or "" if it was not measured.
func (p part) read(r *Report, text func(Spread) string) string {
	keys := []Key{p.of}
	if p.against.Target == p.of.Target {
		keys = append(keys, p.against)
	}
	if wrong := faults(r, keys); wrong != "" {
		return "**" + wrong + "**"
	}
	s, err := Median(r.Results, p.of.Scenario, p.of.Target, p.measure)
	if p.against != (Key{}) {
		s, err = Ratio(r.Results, p.of, p.against, p.measure)
	}
	if err != nil {
		return ""
	}
	return strings.TrimSpace(p.label + " " + text(s))
}

// summary returns the table of the figures that were measured (REPORT-3), with or
// without their ranges.
func summary(r *Report, ranges bool) table {
	t := table{heads: []string{"Scenario", "Measure", "Measured"}}
	for _, f := range figures() {
		text := func(s Spread) string { return f.text(s.Median) }
		if ranges {
			text = func(s Spread) string { return textSpread(s, f.text) }
		}
		var values []string
		for _, p := range f.parts {
			if v := p.read(r, text); v != "" {
				values = append(values, v)
			}
		}
		if len(values) > 0 {
			t.add(f.scenario, f.measure, strings.Join(slices.Compact(values), ", "))
		}
	}
	return t
}
