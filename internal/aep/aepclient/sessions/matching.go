package sessions

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/render"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// FetchMatching returns the current sessions that have not ended and have an event that
// matches a filter (R3203). If it cannot tell for a connected session, it sets Missed.
//
// The sessions come from a list without the filter, because a filter also hides events
// from the state (R61).
func FetchMatching(ctx context.Context, r *client.Relay, filter string) (List, error) {
	m := matcher{relay: r, filter: filter, listed: map[key]bool{}}
	if err := json.Unmarshal([]byte(filter), &m.tests); err != nil {
		return List{}, fmt.Errorf("reading the filter: %w", err)
	}
	list, err := FetchCurrent(ctx, r, NoLimit)
	m.hasEvictions = slices.ContainsFunc(list.Sessions, func(s Session) bool { return s.Unbuffered && !s.OnlyClaimed })
	list.Sessions = slices.DeleteFunc(list.Sessions, Session.Ended)
	if err != nil || len(m.tests) == 0 {
		return list, err
	}
	if err := m.fetchListed(ctx); err != nil {
		return List{}, err
	}
	list.Sessions = list.where(func(s Session) bool { return m.matches(ctx, s) })
	list.Missed = cmp.Or(list.Missed, m.failure)
	if list.Missed == nil && len(m.undecided) > 0 {
		list.Missed = fmt.Errorf("the relay has no events left to test the filter on for %s, such as %q; "+
			"filter by session, agent, sluiceproject or sluiceperson, or set SLUICE_HISTORY",
			units.Count(len(m.undecided), "session"), m.undecided[0])
	}
	return list, nil
}

// matcher decides which sessions have a matching event.
type matcher struct {
	relay  *client.Relay
	filter string
	tests  map[string]json.RawMessage // the filter's members

	// hasEvictions says that some session has lost its buffer. Any other may then have lost
	// one too, and have begun another.
	hasEvictions bool
	listed       map[key]bool // by the relay, under the filter

	undecided []string // connected sessions
	failure   error    // the first
}

// fetchListed notes the sessions with a matching event in their buffer, and those whose
// events all match (R846).
func (m *matcher) fetchListed(ctx context.Context) error {
	buffered, err := Fetch(ctx, m.relay, Query{Filter: m.filter, Limit: MaxLimit})
	if err != nil {
		return err
	}
	m.hasEvictions = m.hasEvictions || buffered.More // the rest is found in the same way
	var rows []Session
	if m.hasEvictions {
		rows, m.failure = fetchRows(ctx, m.relay, m.filter)
	}
	for _, s := range slices.Concat(buffered.Sessions, rows) {
		m.listed[s.key()] = true
	}
	return nil
}

func (m *matcher) matches(ctx context.Context, s Session) bool {
	if m.listed[s.key()] {
		return true
	}
	if matches, decided := m.matchRow(s); decided {
		return matches
	}
	// A search of the history is slow, so it is only for sessions that can take a command.
	mayHaveLostEvents := m.hasEvictions || s.Events == 0
	if !mayHaveLostEvents || !s.Connected || s.OnlyClaimed || m.failure != nil {
		return false
	}
	var found bool
	_, found, m.failure = FetchLastEvent(ctx, m.relay, s, m.filter)
	last, _ := render.Parse(s.LastEvent)
	if !found && last.Type == "" && s.Unbuffered {
		m.undecided = append(m.undecided, s.Name)
	}
	return found
}

// matchRow tests the attributes that a row repeats.
func (m *matcher) matchRow(s Session) (matches, decided bool) {
	known := map[string]string{"session": s.Name, "agent": s.Agent, "sluiceproject": s.Project}
	if s.Owner == "" { // or else Person is the owner, whatever the events say
		known["sluiceperson"] = s.Person
	}
	decided = true
	for name, test := range m.tests {
		value, isKnown := known[name]
		accepted := make([]string, 1)
		hasTexts := json.Unmarshal(test, &accepted[0]) == nil || json.Unmarshal(test, &accepted) == nil
		switch {
		case !isKnown || !hasTexts:
			decided = false
		case value == "" || !slices.Contains(accepted, value):
			return false, true
		}
	}
	return decided, decided
}

// FetchLastEvent returns the envelope of a session's last event that matches a filter, from
// its buffer or the history.
func FetchLastEvent(ctx context.Context, r *client.Relay, s Session, filter string) (e render.Event, found bool, err error) {
	events, err := fetchLast(ctx, r, s, filter, 1, "none")
	if len(events) > 0 {
		e, found = render.Parse(events[0])
	}
	return e, found, err
}

// searchedRuns is a turn and a run for each subagent that the adapter can follow.
const searchedRuns = 257

// FetchLastRun returns the ID of a session's latest run, or "". For a coding tool it passes
// over the runs of subagents, which the adapter refuses once they have ended (R4700).
func FetchLastRun(ctx context.Context, r *client.Relay, s Session) (string, error) {
	const filter = `{"type":"run.started"}`
	if slices.Contains(codingTools, s.Agent) {
		events, err := fetchLast(ctx, r, s, filter, searchedRuns, "metadata")
		if err != nil {
			return "", err
		}
		for _, text := range slices.Backward(events) {
			if e, ok := render.Parse(text); ok && !startsSubagentRun(e) {
				return e.Run, nil
			}
		}
	}
	last, _, err := FetchLastEvent(ctx, r, s, filter)
	return last.Run, err
}

// startsSubagentRun goes by the cause if the capture level hides the trigger (R2003).
func startsSubagentRun(e render.Event) bool {
	trigger := e.Data.Text("trigger")
	return trigger == "agent" || (trigger == "" && e.Cause != "")
}

// fetchLast returns up to n of a session's last events that match a filter, oldest first.
func fetchLast(ctx context.Context, r *client.Relay, s Session, filter string, n int, capture string) ([]json.RawMessage, error) {
	query := url.Values{"session": {s.Name}, "fleet": {cmp.Or(s.Fleet, "default")}, "filter": {filter}, "last": {strconv.Itoa(n)}, "capture": {capture}}
	return fetchEvents(ctx, r, query)
}

func fetchEvents(ctx context.Context, r *client.Relay, query url.Values) ([]json.RawMessage, error) {
	body, err := ask(ctx, r, http.MethodGet, "/sessions/events", query, noRoute)
	if err != nil {
		return nil, err
	}
	var page struct{ Events []json.RawMessage }
	if json.Unmarshal(body, &page) != nil || page.Events == nil {
		return nil, fmt.Errorf("%s did not answer with a list of events: is this a Sluice relay?", r)
	}
	return page.Events, nil
}
