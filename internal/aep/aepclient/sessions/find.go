package sessions

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client/render"
)

// Named returns the sessions that a name may mean: those with exactly this ID, or
// else those whose ID starts with it or whose project it is. Ended sessions count
// only if there are no others, and then the same holds for those that only report.
func (l List) Named(name string) []Session {
	if exact := l.where(func(s Session) bool { return s.Name == name }); exact != nil {
		return exact
	}
	matches := List{Sessions: l.where(func(s Session) bool {
		return strings.HasPrefix(s.Name, name) || strings.HasPrefix(s.shortName(), name) || s.Project == name
	})}
	if live := matches.where(func(s Session) bool { return !s.Ended() }); live != nil {
		matches.Sessions = live
	}
	if steered := matches.where(func(s Session) bool { return !aep.OnlyReports(s.Name) }); steered != nil {
		return steered
	}
	return matches.Sessions
}

// openCodeStart is what all of OpenCode's IDs start with.
const openCodeStart = "ses_"

// generatedID matches a UUID, a ULID, a long hexadecimal number or an ID of OpenCode at the
// start of an ID, up to any suffix. It is compiled on first use, because every hook starts
// this program.
var generatedID = sync.OnceValue(func() *regexp.Regexp {
	const (
		uuid     = `[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}`
		ulid     = `[0-7][0-9a-hjkmnp-tv-z]{25}`
		hex      = `[0-9a-f]{32,}`
		openCode = openCodeStart + `[0-9a-f]{12}[0-9a-z]{14}` // a time, and a random part
	)
	return regexp.MustCompile(`(?i)^(` + uuid + `|` + ulid + `|` + hex + `|` + openCode + `)(?:$|[^0-9a-z])`)
})

// AnswersTo reports whether a command for this name may go to s (R1550). A prefix
// of a chosen ID may be the whole ID of another session, as build-12 is of build-123.
// The same holds for the suffix of a generated ID, and for a mere number.
func (s Session) AnswersTo(name string) bool {
	if s.Name == name || s.Project == name {
		return true
	}
	if strings.HasPrefix(openCodeStart, name) { // such as "s", of which nothing is generated
		return false
	}
	match := generatedID().FindStringSubmatch(s.shortName())
	return match != nil && strings.HasPrefix(match[1], name) && strings.Trim(match[1], "0123456789") != ""
}

func (l List) where(match func(Session) bool) (found []Session) {
	for _, s := range l.Sessions {
		if match(s) {
			found = append(found, s)
		}
	}
	return found
}

// Ended reports whether the session has ended.
func (s Session) Ended() bool { return s.State == "ended" }

// Open returns the listed questions, except one that a later one asks again.
func (s Session) Open() (open []render.Event) {
	for _, text := range s.Questions {
		if q, ok := render.Parse(text); ok {
			open = append(slices.DeleteFunc(open, func(first render.Event) bool { return q.InTerminal() && q.Cause == first.ID }), q)
		}
	}
	return open
}

// complete takes from the last event what the relay does not list, and a run
// whose start the relay has not seen.
func (s *Session) complete() {
	last, _ := render.Parse(s.LastEvent)
	s.Fill(last.Origin)
	if s.Run == "" && (s.State == "active" || s.State == "waiting") && !slices.Contains(runEnds, last.Type) {
		s.Run = last.Run
	}
}

var runEnds = []string{"run.finished", "run.failed", "run.cancelled"}
