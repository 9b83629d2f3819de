package access

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
)

// watch is a client's view of the rows. They arrive late and may skip states, so the
// model demands that each was true at some time, and that the list becomes the true one.
type watch struct {
	view
	rowFilter filter
	rows      map[string]string // as received, by fleet and session
	complete  bool              // the snapshot has ended
}

// rowsFor describes the rows that g gets after the first n events.
func (w *world) rowsFor(g *grant, v *watch, n int) map[string]string {
	rows := map[string]string{}
	for _, f := range where(w.fleets, g.sees) {
		for _, name := range sessionNames {
			all := where(w.history[:n], func(e *event) bool { return e.fleet == f && e.Session == name && !e.NoSeq })
			if !g.agree(v.view, all) {
				continue
			}
			open, state := openQuestions(all), "active"
			if len(open) > 0 {
				state = "waiting"
			}
			if agent := last(all).Agent; v.rowFilter.allows("state", state) && v.rowFilter.allows("agent", agent) {
				rows[f.name+" "+name] = fmt.Sprint(agent, " ", state, " ", open.shownTo(g, v.view), " ", ownership(f.owners[name], f.owners[name]))
			}
		}
	}
	return rows
}

func (w *world) randomWatch() *watch {
	v := &watch{view: w.randomView(), rowFilter: filter{}, rows: map[string]string{}}
	if w.oneIn(4) {
		v.rowFilter["state"] = []string{pick(w, "active", "waiting")}
	}
	if w.oneIn(4) {
		v.rowFilter["agent"] = []string{pick(w, agents...)}
	}
	return v
}

func (w *world) watchStream(g *grant) {
	v := w.randomWatch()
	if w.oneIn(2) {
		v.filter = filter{}
	}
	if c := w.openAt(g, "/sessions"+w.query(v.view)+"&watch=1&"+url.Values(v.rowFilter).Encode(), ""); c != nil {
		c.watch, w.clients = v, append(w.clients, c)
		c.awaitRows()
	}
}

func (w *world) watchSocket(c *client) {
	if c.watch != nil {
		return // a second snapshot would have to wait (R1128)
	}
	v := w.randomWatch()
	v.filter = filter{}
	c.send(w.json(object{"type": "watch", "id": "w", "filter": v.rowFilter, "capture": levels[v.ceiling]}))
	if !c.grant.can("observe") {
		c.expect("unauthorized")
		return
	}
	c.watch = v
	c.awaitRows()
}

// takeRow applies a frame of the client's watch.
func (c *client) takeRow(text []byte) {
	var m struct {
		sessions.Frame
		Owner      string    `json:"owner"`
		AnswersFor *[]string `json:"answers_for"`
		Questions  []message `json:"questions"`
	}
	w, v := c.w, c.watch
	if w.check(json.Unmarshal(text, &m)); v == nil {
		w.fail("%s does not watch, but received %s", c.name, text)
	}
	switch key := cmp.Or(m.Fleet, "default") + " " + m.Name; m.Type {
	case "snapshot":
		w.equal("answers_for", m.AnswersFor, c.grant.toldPatterns())
		v.rows, v.complete = map[string]string{}, false
	case "snapshot.end":
		v.complete = true
	case "row.removed":
		if v.rows[key] == "" {
			w.fail("%s received the removal of %s, which it does not have", c.name, key)
		}
		delete(v.rows, key)
	default:
		v.rows[key] = fmt.Sprint(m.Agent, " ", m.State, " ", describeQuestions(m.Questions, m.Conflicts, m.Renamed), " ", ownership(m.Owner, m.Person))
		for n := len(w.history); w.rowsFor(c.grant, v, n)[key] != v.rows[key]; n-- {
			if n == 0 {
				w.fail("%s received a row that it never could see: %s", c.name, text)
			}
		}
	}
}

// awaitRows reads until the client has exactly the rows that it may see now.
func (c *client) awaitRows() {
	if c.watch == nil {
		return
	}
	c.collect()
	for want := c.w.rowsFor(c.grant, c.watch, len(c.w.history)); !c.watch.complete || !maps.Equal(c.watch.rows, want); {
		if got, err := c.next(); err != nil || !c.tolerates(got) {
			c.w.fail("%s has the rows %q, want %q; it received %q, %v", c.name, c.watch.rows, want, got, err)
		}
	}
}
