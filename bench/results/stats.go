package results

import (
	"cmp"
	"maps"
	"path"
	"slices"
)

// Series is one figure in each round that has it.
type Series map[int]float64

// Series returns a measure of one server under one load. If a round has it twice, the later counts.
func (b *Benchmark) Series(k Key, m Measure) Series {
	series := Series{}
	for _, s := range b.Samples {
		if s.Key != k {
			continue
		}
		for _, v := range s.Values {
			if v.Measure == m {
				series[s.Round] = v.Value
			}
		}
	}
	return series
}

// Over returns the ratios to another series, in the rounds that both have (RESULTS-2).
func (s Series) Over(other Series) Series {
	ratios := Series{}
	for round, v := range s {
		if other[round] > 0 {
			ratios[round] = v / other[round]
		}
	}
	return ratios
}

// Median returns the median of the rounds, or 0 without any.
func (s Series) Median() float64 { return Median(slices.Collect(maps.Values(s))) }

// Range returns the lowest and the highest figure. s is not empty.
func (s Series) Range() (low, high float64) {
	sorted := slices.Sorted(maps.Values(s))
	return sorted[0], sorted[len(sorted)-1]
}

// Median returns the middle value, the mean of the middle two, or 0 without any.
func Median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// keys returns what was measured under the loads that match a pattern. Loads are in the order of
// their first sample, and servers in that of b.Servers.
func (b *Benchmark) keys(patterns []string) (keys []Key) {
	rank := map[string]int{}
	for _, s := range b.Samples {
		if len(s.Values) == 0 || !matches(s.Load, patterns) || slices.Contains(keys, s.Key) {
			continue
		}
		if _, known := rank[s.Load]; !known {
			rank[s.Load] = len(rank)
		}
		keys = append(keys, s.Key)
	}
	slices.SortStableFunc(keys, func(x, y Key) int {
		return cmp.Or(rank[x.Load]-rank[y.Load], b.serverIndex(x.Server)-b.serverIndex(y.Server))
	})
	return keys
}

func matches(load string, patterns []string) bool {
	return len(patterns) == 0 || slices.ContainsFunc(patterns, func(pattern string) bool {
		match, _ := path.Match(pattern, load) // a bad pattern matches nothing
		return match || pattern == load
	})
}

// measures returns those that any server has under a load, in the order of their first value.
func (b *Benchmark) measures(load string) (all []Measure) {
	for _, s := range b.Samples {
		for _, v := range s.Values {
			if s.Load == load && !slices.Contains(all, v.Measure) {
				all = append(all, v.Measure)
			}
		}
	}
	return all
}

func (b *Benchmark) serverIndex(name string) int {
	return slices.IndexFunc(b.Servers, func(s Server) bool { return s.Name == name })
}

// colors are for the servers that name none.
var colors = []string{"#e5532d", "#8b949e", "#2f81f7", "#1a9e77", "#a371f7", "#bf8700", "#db61a2", "#39c5cf", "#8c564b"}

// server returns how a server is shown, with the defaults filled in.
func (b *Benchmark) server(name string) Server {
	var s Server
	i := b.serverIndex(name)
	if i >= 0 {
		s = b.Servers[i]
	}
	return Server{Name: name, Title: cmp.Or(s.Title, name), Color: cmp.Or(s.Color, colors[max(i, 0)%len(colors)])}
}

// best returns the figure of the goal's best rival in each round.
func (g Goal) best(b *Benchmark) Series {
	best := Series{}
	for _, rival := range g.Against {
		for round, v := range b.Series(rival, g.Measure) {
			higher := v > best[round]
			if v > 0 && (best[round] == 0 || higher == (g.Limit == AtLeast)) {
				best[round] = v
			}
		}
	}
	return best
}

// met returns in how many rounds a figure keeps the goal's bound.
func (g Goal) met(figure Series) (rounds int) {
	for _, v := range figure {
		if g.isMetBy(v) {
			rounds++
		}
	}
	return rounds
}

func (g Goal) isMetBy(v float64) bool {
	switch g.Limit {
	case AtLeast:
		return v >= g.Bound
	case AtMost:
		return v <= g.Bound
	}
	return v < g.Bound
}
