package hooks

import "testing"

// bus sends an OpenCode event of the session "s", with members as JSON text.
func (r *rig) bus(eventType, members string) Result {
	r.t.Helper()
	return r.post([]byte(`{"kind":"bus","event":{"type":"` + eventType + `","properties":{"sessionID":"s",` + members + `}}}`))
}

func TestOpenCodeFixture(t *testing.T) {
	fixture := mappingFixture(t, openCode)
	cases := decode[map[string]payload](t, fixture["moments"])
	cases["fallback"] = fixture.child("fallback")
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			r, want := newRig(t, openCode), c.child("expected")
			subject, level := want.text("subject"), "metadata"
			switch name {
			case "todo_updated": // only an unchanged list is silent
				r.post(c["input"])
			case "permission_ask":
				level = "redacted"
			case "permission_replied": // readers match the request's event ID, not OpenCode's
				subject = r.post(cases["permission_ask"]["input"]).Question
			}
			result := r.post(c["input"])
			if len(want) == 0 {
				r.expect(result, "")
				return
			}
			d := lastEvent(result)
			delete(d.Data, "latency_ms") // the fixtures have no clock
			wantJSON(t, d.Type+" "+d.Subject, `"`+want.text("type")+" "+subject+`"`)
			wantPinned(t, d, level, want["data"])
		})
	}
}

func TestOpenCodeTodoFixture(t *testing.T) {
	r, pin := newRig(t, openCode), mappingFixture(t, openCode).child("todos")
	r.bus("todo.updated", `"todos":`+string(pin.child("input")["prev"]))
	var got []object
	for _, d := range r.bus("todo.updated", `"todos":`+string(pin.child("input")["next"])).Events {
		got = append(got, object{"type": d.Type, "subject": d.Subject, "data": published(d, "metadata")})
	}
	wantJSON(t, got, string(pin["expected"]))
}

func TestOpenCodeMessageUpdatesStartNoSecondRun(t *testing.T) {
	r := newRig(t, openCode)
	say := func(id string) Result { return r.bus("message.updated", `"info":{"role":"user","id":"`+id+`"}`) }
	r.expect(say("a"), "session.started run.started")
	r.expect(say("b"), "")
	r.expect(r.bus("session.idle", `"time":1`), "run.finished")
	r.expect(say("a"), "")
	r.expect(say("b"), "")
	r.expect(say("c"), "run.started")
}

// R1415
func TestOpenCodePermissions(t *testing.T) {
	r := newRig(t, openCode)
	for answer, reply := range map[string]string{`{"option":"allow"}`: `{"status":"allow"}`, `{"text":"later"}`: `{"status":"deny"}`} {
		asked := r.post([]byte(`{"kind":"permission.ask","permission":{"id":"p","sessionID":"s","type":"bash","title":"ls"}}`))
		wantJSON(t, decode[any](t, r.answer(asked.Question, answer).Replies[0].Body), reply)
		r.expect(r.bus("permission.replied", `"permissionID":"p"`), "")
	}
	shown := r.expect(r.bus("permission.asked", `"id":"q","permission":"bash","patterns":["ls"]`), "attention.requested")
	wantJSON(t, shown.Data, `{"kind":"permission","prompt":"Permission requested: bash — ls","command":{"start":29,"end":31},"respond_via":["oob"]}`)
	resolved := r.expect(r.bus("permission.replied", `"requestID":"q"`), "attention.resolved")
	wantJSON(t, resolved.Subject, string(encode(shown.ID)))
}

// R2006
func TestOpenCodeFailedCallEnds(t *testing.T) {
	const failed = `"part":{"type":"tool","tool":"read","callID":"c","state":{"status":"error","error":"File not found"}}`
	r := newRig(t, openCode)
	request := func() Draft {
		return lastEvent(r.post([]byte(`{"kind":"tool.before","input":{"tool":"read","sessionID":"s","callID":"c"}}`)))
	}
	requested := request()
	end := r.expect(r.bus("message.part.updated", failed), "tool.failed")
	wantJSON(t, end.Data, `{"error":{"type":"tool_error","message":"File not found"},"tool":{"name":"read","call_id":"c"}}`)
	wantJSON(t, end.Cause, `"`+requested.ID+`"`)
	r.expect(r.bus("message.part.updated", failed), "")

	request() // with an older copy of the plugin
	r.expect(r.bus("session.idle", `"time":1`), "tool.failed run.finished")
}
