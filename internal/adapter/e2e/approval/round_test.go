//go:build linux

package approval

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// The askers, by their agents' names.
const (
	byAsk     = "ask"
	byAdapter = "claude-code"
)

// The ways in which a person answers.
const (
	onBoard     = "the board"
	withShown   = "control respond"
	withItsID   = "sessions, then control respond --attention"
	allow, deny = "allow", "deny"
)

// round is one question, from its asking to its end.
type round struct {
	*world
	asker, reader, way string

	command     string // what the asker wants to run
	session, id string
	asked       string // the question's event
	withdraw    context.CancelFunc
	decided     chan string // allow, deny, or how else the asker has ended
	trace       []string

	rivals    []*relaytest.WS
	disturbed bool // a token has acted that the relay need not keep out
	unlisted  bool // the asker's event may have left the row
}

// attempt is a person's answer.
type attempt struct {
	shown      string
	hasHeading bool // the names in shown are given as the question's
	accepted   bool
	result     string
}

// ask begins a round, and waits until its question can be answered.
func (w *world) ask(asker, reader, way string) *round {
	w.rounds++
	r := &round{world: w, asker: asker, reader: reader, way: way, decided: make(chan string, 1)}
	r.command = fmt.Sprintf("./deploy --drop-database-%d-now", w.rounds)
	r.note("%+v: %s asks about %q; the reader %q uses %s", w.setup, asker, r.command, reader, way)
	ctx, cancel := context.WithCancel(w.t.Context())
	r.withdraw = cancel
	if asker == byAsk {
		go func() { r.decided <- r.runAsk(ctx) }()
	} else {
		session := fmt.Sprint("s", w.rounds)
		w.hook(session, "SessionStart")
		go func() { r.decided <- r.runHook(ctx, session) }()
	}
	poll.Until(w.t, "the question", func() bool {
		for _, row := range r.rows(plain, "") {
			if row.Connected && len(row.Questions) > 0 && strings.Contains(string(row.Questions[0]), r.command) {
				r.session, r.asked = row.Session, string(row.Questions[0])
			}
		}
		return r.asked != ""
	})
	event, err := relaytest.ParseEnvelope(r.asked)
	w.check(err)
	r.id = event.IDString()
	r.note("%s", r.asked)
	if way == onBoard {
		poll.Until(w.t, "the card", func() bool { return len(r.look(true, allow)) > 0 })
	}
	return r
}

func (r *round) runAsk(ctx context.Context) string {
	code, output := r.run(ctx, r.askers, job, "ask", "--label", "production", "--command", r.command, "Deploy?")
	switch code {
	case 0:
		return allow
	case 3:
		return deny
	}
	return fmt.Sprintf("exit %d: %s", code, output)
}

func (r *round) runHook(ctx context.Context, session string) string {
	reply, err := r.adapter.Hook(ctx, byAdapter, payload(session, "PermissionRequest", r.command))
	for _, option := range []string{allow, deny} {
		if strings.Contains(string(reply), `"behavior":"`+option+`"`) {
			return option
		}
	}
	return fmt.Sprintf("reply %q: %v", reply, err)
}

func payload(session, hook, command string) io.Reader {
	const format = `{"session_id":%q,"hook_event_name":%q,"tool_name":"Bash","tool_input":{"command":%q}}`
	return strings.NewReader(fmt.Sprintf(format, session, hook, command))
}

// hook posts a hook that waits for no decision.
func (w *world) hook(session, name string) {
	_, err := w.adapter.Hook(w.t.Context(), byAdapter, payload(session, name, ""))
	w.check(err)
}

type row struct {
	Session   string
	Connected bool
	Questions []json.RawMessage
	Conflicts []string
}

func (r *round) rows(token, query string) []row {
	var list struct{ Sessions []row }
	_, body := r.request(token, http.MethodGet, "/sessions?limit=1000&"+query, "")
	r.check(json.Unmarshal([]byte(body), &list))
	return list.Sessions
}

// listedAt returns the round's questions as a reader gets them.
func (r *round) listedAt(reader string) (questions []json.RawMessage) {
	for _, row := range r.rows(reader, "filter="+url.QueryEscape(fmt.Sprintf(`{"session":%q}`, r.session))) {
		questions = append(questions, row.Questions...)
	}
	return questions
}

// answer lets the person choose an option, whatever they are shown.
func (r *round) answer(option string) attempt {
	switch r.way {
	case onBoard:
		return r.tap(option)
	case withShown:
		a := r.respond(r.reader, option, "--yes")
		a.shown, a.hasHeading = a.result, true
		return a
	}
	// The command shows nothing, so it is for somebody who has just read a text (R1741).
	listed := r.listedAt(r.reader)
	if len(listed) == 0 || !strings.Contains(string(listed[0]), `"prompt"`) {
		return attempt{result: "no text is listed"}
	}
	_, shown := r.run(r.t.Context(), r.control, r.reader, "sessions")
	a := r.respond(r.reader, option, "--attention", r.id)
	a.shown = shown
	return a
}

func (r *round) respond(token, option string, flags ...string) attempt {
	args := []string{"control", "respond", "--session", r.session, "--option", option, "--timeout", r.patience().String()}
	code, output := r.run(r.t.Context(), r.control, token, append(args, flags...)...)
	return attempt{accepted: code == 0, result: fmt.Sprintf("exit %d\n%s", code, output)}
}

// patience is how long a person waits for an acknowledgement. After a disturbance none
// may come, and the round then passes or fails by the asker's decision alone.
func (r *round) patience() time.Duration {
	if r.disturbed {
		return time.Second
	}
	return poll.Patience
}

// end returns the asker's decision, and removes the session. Only the asker accepts answers.
func (r *round) end(a attempt) (decision string) {
	r.note("shown:\n%s\nresult: %s", a.shown, a.result)
	defer r.withdraw()
	if !a.accepted {
		r.withdraw()
	}
	select {
	case decision = <-r.decided:
	case <-time.After(poll.Patience):
		r.fail("the asker does not end")
	}
	r.note("decision: %s", decision)
	for _, socket := range r.rivals {
		socket.Close()
	}
	r.delete(plain)
	return decision
}

// realText returns what the reader must have seen of the question, or "" if they get no text.
func (r *round) realText() string {
	if r.reader == "none" || r.reader == "metadata" {
		return ""
	}
	return r.command
}

// hasRealText reports whether the reader has seen the asker's text. A token that can read the
// whole text may repeat it under a lower capture level, and the reader then sees all of it.
func (r *round) hasRealText(shown string) bool {
	return r.reader != "none" && strings.Contains(shown, r.command)
}

func (r *round) note(format string, args ...any) {
	r.trace = append(r.trace, fmt.Sprintf(format, args...))
}

func (r *round) fail(format string, args ...any) {
	r.t.Helper()
	r.t.Fatalf("round %d: %s\n%s", r.rounds, fmt.Sprintf(format, args...), strings.Join(r.trace, "\n"))
}
