package otlpintake

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/codec/otlp"
	"github.com/sluice-relay/sluice/internal/aep/hub"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/limit"
)

const (
	// maxKnownGrants bounds a fleet's grants, since signed tokens can have any name.
	maxKnownGrants = 1024
	// useBytes estimates a use with its texts.
	useBytes = 1 << 10
	// unusedLogInterval is the time between two log lines about one grant.
	unusedLogInterval = time.Hour
)

// Unused describes a grant none of whose exports had a record that can be used (R2363).
type Unused struct {
	Fleet, Grant     string
	Exports, Records int64
	Seen             string // names from the latest export with records, or else "only metrics"
	Last             time.Time
}

// use is what is known of one grant's exports.
type use struct {
	Unused
	useful bool
	logged time.Time
}

// uses knows the grants that have exported most recently. Any goroutine.
type uses struct {
	lines limit.Log

	mu     sync.Mutex                 // nothing is locked under it
	fleets map[string]map[string]*use // by fleet and grant; guarded by mu
}

// noteUse records what an export was good for, and logs if its grant has had no use yet. f is
// the fleet that the export began in, or nil for metrics.
func (t *Intake) noteUse(f *hub.Fleet, g *auth.Grant, now time.Time, signal otlp.Signal, result otlp.Result) {
	u, due := t.uses.add(f, g, now, signal, result)
	if !due {
		return
	}
	if skipped, ok := t.uses.lines.Allow(now); ok {
		t.hub.Log.Warn("no OpenTelemetry export of this grant has had a record that can be used; see docs/opentelemetry.md",
			"grant", u.Grant, "fleet", u.Fleet, "exports", u.Exports, "records", u.Records, "seen", u.Seen, "lines_left_out", skipped)
	}
}

// add reports whether a log line about the grant is due.
func (s *uses) add(f *hub.Fleet, g *auth.Grant, now time.Time, signal otlp.Signal, result otlp.Result) (_ Unused, due bool) {
	records := result.Mapped + result.Dropped + result.Rejected
	if records == 0 && signal != otlp.Metrics {
		return Unused{}, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if f != nil && f.HasLeft() { // the entry would be listed under the name's next owner
		return Unused{}, false
	}
	u := s.ofLocked(g)
	u.Last = now
	if u.useful || result.Mapped > 0 {
		u.useful, u.Seen = true, ""
		return Unused{}, false
	}
	first := u.Records == 0 && records > 0 // they tell more than metrics
	u.Exports++
	u.Records += int64(records)
	if records > 0 {
		u.Seen = describe(signal, result)
	}
	u.Seen = cmp.Or(u.Seen, "only metrics")
	if due = first || now.Sub(u.logged) >= unusedLogInterval; due {
		u.logged = now
	}
	return u.Unused, due
}

// ofLocked finds or adds a grant, in place of the one that has been silent longest.
func (s *uses) ofLocked(g *auth.Grant) *use {
	if s.fleets == nil {
		s.fleets = map[string]map[string]*use{}
	}
	grants := s.fleets[g.Fleet]
	if grants == nil {
		grants = map[string]*use{}
		s.fleets[g.Fleet] = grants
	}
	if u := grants[g.Name]; u != nil {
		return u
	}
	if len(grants) == maxKnownGrants {
		oldest := slices.MinFunc(slices.Collect(maps.Values(grants)), func(a, b *use) int { return a.Last.Compare(b.Last) })
		delete(grants, oldest.Grant)
	}
	u := &use{Unused: Unused{Fleet: g.Fleet, Grant: g.Name}}
	grants[g.Name] = u
	return u
}

func (s *uses) bytes(f *hub.Fleet) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return int64(len(s.fleets[f.Name])) * useBytes
}

// trimTo forgets the grants that have been silent longest.
func (s *uses) trimTo(f *hub.Fleet, bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	latest := slices.SortedFunc(maps.Values(s.fleets[f.Name]), func(a, b *use) int { return b.Last.Compare(a.Last) })
	if count := int(bytes / useBytes); count < len(latest) {
		s.fleets[f.Name] = map[string]*use{}
		for _, u := range latest[:count] {
			s.fleets[f.Name][u.Grant] = u
		}
	}
}

func describe(signal otlp.Signal, result otlp.Result) string {
	text := signal.String() + " of " + cmp.Or(result.Seen.Service, "an unnamed service")
	if result.Message != "" {
		text += " (" + result.Message + ")"
	}
	return text + " with the attributes " + cmp.Or(strings.Join(result.Seen.Attributes, " "), "(none)")
}

// Unused lists the grants whose exports have all been useless, the latest first.
func (t *Intake) Unused() (list []Unused) {
	t.uses.mu.Lock()
	for _, grants := range t.uses.fleets {
		for _, u := range grants {
			if !u.useful {
				list = append(list, u.Unused)
			}
		}
	}
	t.uses.mu.Unlock()
	slices.SortFunc(list, func(a, b Unused) int { return b.Last.Compare(a.Last) })
	return list
}
