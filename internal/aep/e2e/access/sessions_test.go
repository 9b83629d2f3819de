package access

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
)

// stored returns the events of a session that a history keeps.
func (w *world) stored(f *fleet, name string) []*event {
	return where(w.history, func(e *event) bool { return e.fleet == f && e.Session == name && !e.NoSeq })
}

// agree reports whether all events are selected, and are alike in every attribute
// that is tested (R846).
func (g *grant) agree(v view, events []*event) bool {
	tested := func(e *event) (values []string) {
		for name, value := range map[string]string{"agent": e.Agent, "source": e.Source, "type": e.Type, "severity": e.Severity} {
			if g.filter[name] != nil || v.filter[name] != nil {
				values = append(values, value)
			}
		}
		return sorted(values)
	}
	return len(events) > 0 && len(g.selected(v, events)) == len(events) &&
		!slices.ContainsFunc(events, func(e *event) bool { return !slices.Equal(tested(e), tested(events[0])) })
}

// summary describes a session as g's list shows it, and returns the serial that
// orders it, or 0 if it is not listed (R670, R842, R844).
func (w *world) summary(g *grant, v view, f *fleet, name string, since bool) (text string, recency int) {
	held, all := g.selected(v, f.held(name)), w.stored(f, name)
	whole := g.agree(v, all)
	counted, open := held, openQuestions(held)
	if whole {
		if open = openQuestions(all); since {
			counted = all
		}
	}
	if len(counted) == 0 && len(open) == 0 {
		return "", 0
	}
	end, state, shown := last(all), "active", message{}.String()
	if len(counted) > 0 {
		end = last(counted)
	}
	if len(open) > 0 {
		state, shown = "waiting", g.shown(v, last(open).first)[0]
	}
	if slices.Contains(held, end) || since && w.durable {
		shown = g.shown(v, end)[0]
	}
	if recency = end.serial; !since && (!g.filtered() || whole && len(open) > 0) {
		recency = last(all).serial
	}
	return fmt.Sprintln(f.name, name, end.Agent, state, len(counted), end.Seq, shown, open.shownTo(g, v), len(w.claimants(f, name)) > 0, ownership(f.owners[name], f.owners[name])), recency
}

// summaries describes the sessions that g may list, in the order of the list.
func (w *world) summaries(g *grant, v view, fleets []*fleet, since bool) (list []string) {
	byRecency := map[int]string{}
	for _, f := range fleets {
		for _, name := range sessionNames {
			text, recency := w.summary(g, v, f, name, since)
			byRecency[recency] = text
		}
	}
	for _, e := range slices.Backward(w.history) {
		if text, ok := byRecency[e.serial]; ok {
			list = append(list, text)
		}
	}
	return list
}

func (w *world) listSessions(g *grant) {
	v, limit, since := w.randomView(), pick(w, 1, 2, 100), pick(w, "", "&since=1d")
	choice, fleets := w.randomFleets()
	target, want := fmt.Sprint("/sessions", w.query(v), choice, since, "&limit=", limit), w.summaries(g, v, fleets, since != "")
	for page := ""; ; want = want[limit:] {
		var body struct {
			More     bool
			Next     string
			Sessions []struct {
				sessions.Session
				// In place of its undecoded members.
				Owner     string    `json:"owner"`
				Position  position  `json:"position"`
				Last      message   `json:"last_event"`
				Questions []message `json:"questions"`
			}
		}
		if !w.admitted(g, w.get(g, target+page, &body)) {
			return
		}
		var got []string
		for _, s := range body.Sessions {
			got = append(got, fmt.Sprintln(cmp.Or(s.Fleet, "default"), s.Name, s.Agent, s.State, s.Events, s.Position.Seq,
				s.Last, describeQuestions(s.Questions, s.Conflicts, s.Renamed), s.Connected, ownership(s.Owner, s.Person)))
		}
		w.equal("the list", got, want[:min(limit, len(want))])
		if w.equal("more", body.More, len(want) > limit); !body.More || since == "" {
			return
		}
		page = "&page=" + body.Next
	}
}

type eventsPage struct {
	Events              []message
	Position            position
	More                bool
	Fleet, Cursor, Next string
	Others              []string `json:"other_fleets"`
}

// readable returns the events of a session that g gets from /sessions/events (R840).
func (w *world) readable(g *grant, v view, f *fleet, name string) []*event {
	if w.durable {
		return g.selected(v, w.stored(f, name))
	}
	return g.selected(v, f.held(name))
}

func (w *world) lastEvents(g *grant) {
	var body eventsPage
	v, name := w.randomView(), pick(w, sessionNames...)
	choice, fleets := w.randomFleets()
	target := "/sessions/events" + w.query(v) + choice + "&last=2&session=" + name
	if !w.admitted(g, w.get(g, target, &body)) {
		return
	}
	w.cursor, w.cursorAt = body.Cursor, len(w.history)
	var want []*event
	var others []string
	var read *fleet
	seq := -1
	for _, f := range fleets {
		switch events := w.readable(g, v, f, name); {
		case len(events) == 0:
		case f.name == cmp.Or(body.Fleet, "default"):
			want, seq, read = events, int(last(events).Seq), f
		default:
			others = append(others, f.name)
		}
	}
	if len(want) == 0 && body.Fleet != "" || slices.Contains(others, "default") {
		w.fail("the events are from fleet %q", body.Fleet)
	}
	w.equal("the response", []any{body.Events, body.Position.Seq, body.More, sorted(body.Others)},
		[]any{g.shown(v, want[max(len(want)-2, 0):]...), seq, len(want) > 2, sorted(others)})
	if !body.More {
		return
	}
	var next eventsPage
	w.get(g, target+"&page="+body.Next, &next)
	rest := want[:len(want)-2]
	w.equal("the next page", []any{next.Events, next.More}, []any{g.shown(v, rest[max(len(rest)-2, 0):]...), len(rest) > 2})

	// It gives any other token only what that token may read.
	next = eventsPage{}
	if g = pick(w, w.grants...); w.admitted(g, w.get(g, target+"&page="+body.Next, &next)) {
		allowed := g.shown(v, w.readable(g, v, read, name)...)
		w.equal("the forbidden events", where(next.Events, func(m message) bool { return !slices.Contains(allowed, m.String()) }), []message{})
	}
}

// readFromCursor reads the history from its start, from a time, or from a cursor that
// any token was given (R830). Without a history it follows from now on.
func (w *world) readFromCursor(g *grant) {
	v := w.randomView()
	if !w.durable || w.oneIn(4) {
		if c := w.stream(g, w.query(v)+"&cursor=now", ""); c != nil {
			c.subs[""], w.clients = v, append(w.clients, c)
		}
		return
	}
	start, events := pick(w, "&cursor=start", "&since=1d"), w.history
	if w.cursor != "" && w.oneIn(3) {
		start, events = "&cursor="+w.cursor, events[w.cursorAt:]
	}
	if c := w.stream(g, w.query(v)+start+"&live=0", ""); c != nil {
		defer c.conn.Reset()
		c.optional = g.shown(v, where(w.history, func(e *event) bool { return e.NoSeq })...)
		c.expect(append(g.shown(v, where(events, func(e *event) bool { return !e.NoSeq })...), "replay-complete")...)
	}
}
