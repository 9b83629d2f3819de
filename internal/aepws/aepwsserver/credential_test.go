package aepwsserver

import (
	"slices"
	"testing"
)

func openedWith(session, token string) string {
	return `{"type":"session.opened","session_id":"` + session + `","authorization":{"scheme":"bearer","token":"` + token + `"}}`
}

// reload replaces the tokens as the relay does on SIGHUP.
func (r *rig) reload(tokens ...string) {
	r.t.Helper()
	if err := r.surface.tokens.Set(tokens); err != nil {
		r.t.Fatal(err)
	}
	for _, w := range r.workers {
		w.EndRevoked()
	}
	r.run()
}

// B7: a connection ends when the token that it presented last is revoked.
func TestRevokedToken(t *testing.T) {
	r := newRig(t, rigConfig{token: "old"})
	r.reload("old", "new")
	header := r.connect(0, "session_id=h", "Authorization: Bearer old")
	unopened, anonymous := r.connect(0, "access_token=old"), r.connect(0, "")
	message, rotated := r.connect(0, ""), r.connect(0, "session_id=r&access_token=old")
	message.tell(openedWith("m", "old"))
	rotated.tell(openedWith("r", "new"))
	r.reload("new")
	header.want("header", "session.ready h", "session.error h unauthorized", "close 1008")
	message.want("message", "session.ready m", "session.error m unauthorized", "close 1008")
	unopened.want("query", "session.error unauthorized", "close 1008")
	anonymous.want("no token yet")
	if calls := r.calls(0); len(calls) != 2 || !slices.Contains(calls, "closed h") || !slices.Contains(calls, "closed m") {
		t.Errorf("B45: the feed was told %q", calls)
	}
	header.tell(event("late"))
	rotated.tell(event("e"))
	r.answered()
	rotated.want("rotated", "session.ready r", "session.ready r", "event.acknowledged e:1")
}
