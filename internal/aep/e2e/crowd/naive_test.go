package crowd

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// This file says what a reader should receive. It uses none of the relay's code for that.

// All fleets use the same names, so that a key of one fleet's event fits another's filter.
var (
	fleets     = []string{"default", "blue", "red"}
	agents     = []string{"ann", "bob", "eve"}
	types      = []string{"progress.status", "x.acme.build.started", "x.acme.build.failed"}
	severities = []string{"debug", "info", "notice", "warning"}
	levels     = []string{"none", "metadata", "redacted", "full"}
)

func pick[T any](rnd *rand.Rand, from []T) T { return from[rnd.IntN(len(from))] }

// Low numbers are common, and high ones are missing from most blocks.
func someSession(rnd *rand.Rand) string { return fmt.Sprint("s", rnd.IntN(1+rnd.IntN(40))) }
func someTeam(rnd *rand.Rand) string    { return fmt.Sprint("t", rnd.IntN(1+rnd.IntN(60))) }

// record is an acknowledged event, or a marker without one, and what has become of it.
type record struct {
	relaytest.Event
	fleet, team string // fleet is empty in a marker
	batch       uint64

	deleted bool // a reader may miss it, and is not told
	lost    bool // a reader may miss it after a gap
	// anyFleet says that the relay cannot tell whose event it has lost.
	anyFleet bool
	// goneAt is the step after which no new connection may get it, or 0.
	goneAt int
}

func newRecord(rnd *rand.Rand, fleet string, index int) record {
	r := record{fleet: fleet, Event: relaytest.Event{
		ID: fmt.Sprint(index), Seq: uint64(index), Session: someSession(rnd),
		Agent: pick(rnd, agents), Type: pick(rnd, types), Severity: pick(rnd, severities), Capture: "full",
	}}
	if rnd.IntN(10) > 0 {
		r.team = someTeam(rnd)
		r.Extra = fmt.Sprintf(`"team":%q`, r.team)
	}
	padding := rnd.IntN(200)
	if rnd.IntN(1500) == 0 {
		padding = 100 << 10
	}
	r.Data = fmt.Sprintf(`{"message":"secret %d","pad":%q}`, index, strings.Repeat("x", padding))
	return r
}

// isShownAs reports whether text is the event as a reader with a capture level may see it.
func (r *record) isShownAs(text, level string) bool {
	switch level {
	case "full":
		return text == r.JSON()
	case "redacted": // a relay does not redact
		level = "metadata"
	}
	e := r.Event
	e.Capture, e.Data = level, ""
	return strings.HasPrefix(text, strings.TrimSuffix(e.JSON(), "}")) && !strings.Contains(text, "secret")
}

// filter is a filter's text, and its meaning.
type filter struct {
	text    string
	matches func(*record) bool
}

var everything = filter{`{}`, func(*record) bool { return true }}

// someFilter returns a filter with one set of keys, with several, or with none.
func someFilter(rnd *rand.Rand) filter {
	s1, s2 := someSession(rnd), someSession(rnd)
	t1, t2 := someTeam(rnd), someTeam(rnd)
	return pick(rnd, []filter{
		everything,
		{`{"severity":{"gte":"warning"}}`, func(r *record) bool { return r.Severity == "warning" }},
		{`{"team":"nobody"}`, func(*record) bool { return false }},
		{fmt.Sprintf(`{"session":%q}`, s1), func(r *record) bool { return r.Session == s1 }},
		{fmt.Sprintf(`{"session":[%q,%q]}`, s1, s2), func(r *record) bool { return r.Session == s1 || r.Session == s2 }},
		{fmt.Sprintf(`{"team":%q}`, t1), func(r *record) bool { return r.team == t1 }},
		{fmt.Sprintf(`{"team":[%q,%q]}`, t1, t2), func(r *record) bool { return r.team == t1 || r.team == t2 }},
		{fmt.Sprintf(`{"agent":"ann","team":%q}`, t1), func(r *record) bool { return r.Agent == "ann" && r.team == t1 }},
		{fmt.Sprintf(`{"session":%q,"severity":{"lte":"debug"}}`, s1), func(r *record) bool { return r.Session == s1 && r.Severity == "debug" }},
		// An event can match both patterns, and must come once.
		{`{"type":["x.acme.*","x.acme.build.failed"]}`, func(r *record) bool { return strings.HasPrefix(r.Type, "x.acme.") }},
	})
}

// grant is what a token may read.
type grant struct {
	token string
	fleet string // empty for all
	filter
	level string
}

// grants has the plain token, and three for each fleet. The one with the fleet's name also writes.
var grants = func() []grant {
	onlyAnn := filter{`{"agent":"ann"}`, func(r *record) bool { return r.Agent == "ann" }}
	all := []grant{{"all", "", everything, "full"}}
	for _, fleet := range fleets {
		all = append(all,
			grant{fleet, fleet, everything, "full"},
			grant{fleet + "-ann", fleet, onlyAnn, "full"},
			grant{fleet + "-wall", fleet, everything, "metadata"})
	}
	return all
}()

func grantSpecs() (specs []auth.GrantSpec) {
	for _, g := range grants[1:] {
		spec := auth.GrantSpec{Name: g.token, Fleet: g.fleet, Capture: g.level}
		if g.text != everything.text {
			spec.Filter = g.text
		}
		if g.token == g.fleet {
			spec.May = []string{"observe", "publish", "operate"}
			spec.Capture = ""
		}
		specs = append(specs, spec)
	}
	return specs
}

func (g grant) reads(fleet string) bool { return g.fleet == "" || g.fleet == fleet }

func lowerLevel(a, b string) string {
	return levels[min(slices.Index(levels, a), slices.Index(levels, b))]
}
