package hooks

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/adapter/redact"
)

// rig drives a Mapper. It checks every event against the schemas and against
// HOOK-1 and HOOK-2.
type rig struct {
	*Mapper
	t      *testing.T
	now    time.Time
	sender string            // of commands
	units  map[string]string // "open" or "closed", by session, run or question
}

func newRig(t *testing.T, tool *Tool) *rig {
	ids := 0
	newID := func() string { ids++; return fmt.Sprint("id", ids) }
	// The rig publishes no question, so its answers can have no digest.
	options := Options{NewID: newID, Waits: Waits{time.Minute, time.Minute, time.Minute}, DigestOptional: true}
	return &rig{NewMapper(tool, options), t, time.Unix(1e9, 0), "", map[string]string{}}
}

// fire sends a hook of the session "s", with more members as JSON text.
func (r *rig) fire(hook string, members ...string) Result {
	r.t.Helper()
	head := fmt.Sprintf(`{"session_id":"s","hook_event_name":%q`, hook)
	return r.post([]byte(strings.Join(append([]string{head}, members...), ",") + "}"))
}

func (r *rig) post(text []byte) Result {
	r.t.Helper()
	result, err := r.Hook(text, r.now)
	if err != nil {
		r.t.Fatalf("%s: %v", text, err)
	}
	if result.Question != "" && !r.tool.MayAsk(text) {
		r.t.Errorf("MayAsk misses %s", text)
	}
	return r.check(result)
}

func (r *rig) answer(id, answer string) Result {
	r.t.Helper()
	const command = `{"id":"command","type":%q,"agent":"ann","session":"s","subject":%q,"data":{"answer":%s}}`
	return r.check(r.Command(fmt.Appendf(nil, command, respondCommand, id, answer), r.sender, r.now))
}

func (r *rig) check(result Result) Result {
	r.t.Helper()
	move := func(unit, from, to string) {
		if r.units[unit] != from || !result.Changed {
			r.t.Errorf("%s goes from %q to %q, Changed = %v", unit, r.units[unit], to, result.Changed)
		}
		r.units[unit] = to
	}
	for _, d := range result.Events {
		checkEvent(r.t, d)
		switch d.Type {
		case "session.started":
			move(d.Session, "", "open")
		case "session.ended":
			move(d.Session, "open", "closed")
		case "run.started":
			move(d.Session+"/"+d.Run, "", "open")
		case "run.finished", "run.failed", "run.cancelled":
			move(d.Session+"/"+d.Run, "open", "closed")
		case "attention.requested":
			move(d.Session+"?"+d.ID, "", "open")
			checkLoweredQuestion(r.t, d)
		case "attention.resolved", "attention.timeout":
			move(d.Session+"?"+d.Subject, "open", "closed")
		}
	}
	return result
}

// expect checks the types of a result's events and returns the last event.
func (r *rig) expect(result Result, types string) (last Draft) {
	r.t.Helper()
	var got []string
	for _, last = range result.Events {
		got = append(got, last.Type)
	}
	if strings.Join(got, " ") != types {
		r.t.Fatalf("events = %v, want [%s]", got, types)
	}
	return last
}

func lastEvent(result Result) Draft { return result.Events[len(result.Events)-1] }

// published returns a draft's data at a capture level.
func published(d Draft, level string) object {
	l, _ := aep.ParseLevel(level)
	return redact.New(redact.Options{}).Data(redact.Event{
		Type: d.Type, Agent: "agent", Subject: d.Subject, Data: d.Data,
		Metadata: d.Metadata, Redacted: d.Redacted, Placeholder: d.Placeholder, Fields: d.Fields,
	}, l)
}

// checkLoweredQuestion checks that a ceiling removes no member of a question but its
// context (R4930).
func checkLoweredQuestion(t *testing.T, d Draft) {
	t.Helper()
	for _, level := range []string{"redacted", "full"} {
		data := published(d, level)
		lowered, err := aep.Downlevel(nil, encode(object{
			"aep": "0.1", "id": "q", "type": d.Type, "time": "2026-01-01T00:00:00Z",
			"source": "urn:test", "agent": "a", "session": "s", "seq": 0, "capture": level, "data": data,
		}), aep.LevelMetadata)
		if err != nil {
			t.Fatal(err)
		}
		delete(data, "context")
		wantJSON(t, withoutTexts(decode[object](t, lowered)["data"]), string(encode(withoutTexts(decode[any](t, encode(data))))))
	}
}

// withoutTexts empties the prompt and the labels in a decoded value, and returns it.
func withoutTexts(v any) any {
	switch v := v.(type) {
	case []any:
		for _, element := range v {
			withoutTexts(element)
		}
	case object:
		for name, member := range v {
			if name == "prompt" || name == "label" {
				v[name] = ""
			}
			withoutTexts(member)
		}
	}
	return v
}

func decode[T any](t *testing.T, text []byte) (v T) {
	t.Helper()
	if err := json.Unmarshal(text, &v); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return v
}

func wantJSON(t *testing.T, got any, want string) {
	t.Helper()
	a, b := encode(decode[any](t, encode(got))), encode(decode[any](t, []byte(want)))
	if string(a) != string(b) {
		t.Errorf("\n got %s\nwant %s", a, b)
	}
}
