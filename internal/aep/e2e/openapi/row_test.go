package openapi

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const ownedAccess = `
[fleet.blue]
owners = true

[[grant]]
name = "alice/adapter"
fleet = "blue"
token = "blue"
may = ["publish"]
`

// The relay's encoder, both schemas and the board's typedef have exactly the
// members of sessions.Session. Covers R57, R1100 and R1640.
func TestRowHasTheSameMembersEverywhere(t *testing.T) {
	listed := structMembers(reflect.TypeFor[sessions.Session]())
	watched := without(listed, "events", "position", "last_event")
	frame := append(slices.Clone(watched), "type")
	same := func(place string, got, want []string) {
		t.Helper()
		for _, name := range want {
			if !slices.Contains(got, name) {
				t.Errorf("%s lacks the member %q of sessions.Session", place, name)
			}
		}
		for _, name := range got {
			if !slices.Contains(want, name) {
				t.Errorf("%s has the member %q, which sessions.Session does not have there", place, name)
			}
		}
	}

	accessFile := (&fixture.Issuer{T: t, Dir: t.TempDir()}).Write("access.toml", ownedAccess)
	for _, history := range []string{"", "64MiB"} {
		dir := t.TempDir()
		start := func() checker {
			f := fixture.Start(t, map[string]string{"AEP_TOKEN": plain, "SLUICE_ACCESS": accessFile, "SLUICE_HISTORY": history, "SLUICE_DATA": dir})
			f.AwaitProbe(t, "GET", "/readyz", 200, "ready\n")
			return checker{t: t, doc: load(t, f), relay: f, token: "blue", seen: map[string]bool{}}
		}
		c := start()
		c.want(202, publish(fullSession()...))
		listed, frame := listed, frame
		if history == "" { // only a history can lose events
			listed, frame = without(listed, "incomplete"), without(frame, "incomplete")
		} else {
			fixture.NoError(t, c.relay.Shutdown())
			backUpAndRestore(t, filepath.Join(dir, historystore.FileName))
			c = start()
		}

		// A claim adds some members, and takes away those of stale questions.
		c = c.as(plain) // which reads all fleets, so rows name theirs
		lines := []string{"GET /sessions", "GET /sessions?since=1h"}
		inList := map[string][]string{}
		for _, line := range lines {
			inList[line] = objectMembers(c.onlySession(line))
		}
		inRow := objectMembers(c.firstRow())
		c.claimFullSession("blue")
		look := func(member string) {
			poll.Until(t, "a row with "+member, func() bool { // a snapshot may be a tick old
				row := c.firstRow()
				inRow = append(inRow, objectMembers(row)...)
				return row[member] != nil && row[member] != false
			})
			for _, line := range lines {
				inList[line] = append(inList[line], objectMembers(c.onlySession(line))...)
			}
		}
		look("connected")

		rerun := relaytest.Event{Type: "session.started", Session: "s", Extra: `"epoch":1`}
		c.as("blue").want(202, publish(rerun.JSON()))
		look("superseded")

		// A row tells of the last run only while none is open.
		failed := relaytest.Event{Type: "run.failed", Session: "s", Seq: uint64(len(fullSession())), Run: "r", Severity: "error"}
		c.as("blue").want(202, publish(failed.JSON()))
		look("last_run")
		for _, line := range lines {
			same(line+" with history="+history, inList[line], listed)
		}
		same("a watch with history="+history, inRow, frame)
	}

	schemas := load(t, fixture.Start(t, nil)).Components.Schemas
	same("the schema Session", schemaMembers(schemas["Session"]), listed)
	same("the schema Row", schemaMembers(schemas["Row"]), frame)
	same("the typedef Row in wire.mjs", typedefMembers(t), append(watched, "otelSession")) // which the page sets
}

func without(members []string, names ...string) []string {
	return slices.DeleteFunc(slices.Clone(members), func(name string) bool { return slices.Contains(names, name) })
}

// backUpAndRestore restores a history from its own backup, which makes its open sessions
// incomplete.
func backUpAndRestore(t *testing.T, path string) {
	backup := filepath.Join(t.TempDir(), "backup.db")
	fixture.NoError(t, historystore.Backup(t.Context(), path, backup))
	_, err := historystore.Restore(t.Context(), backup, path)
	fixture.NoError(t, err)
}

// fullSession returns the events of a session "s" that fill in every member that
// follows from events.
func fullSession() (events []string) {
	for i, e := range []relaytest.Event{
		{Type: "session.started", Data: `{"label":"a job","parent":{"session":"p"}}`},
		{Type: "x.sluice.session.titled", Capture: "full", Data: `{"title":"Mend the cart"}`},
		{Type: "run.started", Data: `{"gen_ai.usage.input_tokens":1,"gen_ai.usage.output_tokens":2,"cost":{"total":0.5,"currency":"USD"}}`},
		{Type: "tool.requested", Data: `{"tool":{"name":"search"}}`},
		{Type: "progress.status", Subject: "paused"},
		{Type: "attention.requested", Severity: "notice", Capture: "full", Data: `{"kind":"permission","prompt":"Go on?","expires_at":"2020-01-01T00:00:00Z"}`},
		{Type: "x.sluice.session.titled", Capture: "full", Data: `{"title":"Mend the till"}`},
	} {
		e.Session, e.Seq, e.Run, e.Extra = "s", uint64(i), "r", `"sluiceproject":"shop","sluiceperson":"alice","n":1,"b":true`
		events = append(events, e.JSON())
	}
	const question = 5
	return append(events, strings.Replace(events[question], "Go on?", "Stop?", 1))
}

// claimFullSession connects the agent of fullSession, which fills in the rest.
func (c checker) claimFullSession(token string) {
	agent := &fixture.Relay{Addr: c.relay.Addr, Token: token}
	socket := agent.Socket(c.t, `{"type":"hello","versions":["0.1"],"role":"emitter","identity":{"agent":"probe"},
		"capabilities":{"control":{"accepts":["control.cancel"]},"experimental":{"sessions":["s"],"ends_sessions":false}}}`)
	socket.Say(`{"type":"ping"}`)
	socket.Frame("pong")
}

// firstRow returns the first row of a new watch.
func (c checker) firstRow() map[string]any {
	s, err := relaytest.OpenStream(c.relay.Addr, "/sessions?watch=1", relaytest.StreamOptions{Token: c.token})
	fixture.NoError(c.t, err)
	defer s.Close()
	for {
		block, err := s.Next(poll.Patience)
		fixture.NoError(c.t, err)
		if block.Data == "" {
			continue
		}
		var frame map[string]any
		fixture.NoError(c.t, json.Unmarshal([]byte(block.Data), &frame))
		switch frame["type"] {
		case sessions.Row:
			return frame
		case sessions.SnapshotEnd:
			c.t.Fatal("the snapshot has no row")
		}
	}
}

// onlySession returns the element of a list that must have one.
func (c checker) onlySession(line string) map[string]any {
	var list struct{ Sessions []map[string]any }
	fixture.NoError(c.t, json.Unmarshal(c.want(200, call(line)).Body, &list))
	if len(list.Sessions) != 1 {
		c.t.Fatalf("%s lists %v, want one session", line, list.Sessions)
	}
	return list.Sessions[0]
}

// The following functions list a row's members, and those of its usage as
// "usage.cost" and so on. The other objects in a row are events and positions.

const usage = "usage"

func inUsage(names []string) (members []string) {
	for _, name := range names {
		members = append(members, usage+"."+name)
	}
	return members
}

func structMembers(t reflect.Type) (members []string) {
	for _, field := range reflect.VisibleFields(t) {
		if field.Anonymous || field.Tag.Get("json") == "-" {
			continue
		}
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		members = append(members, name)
		if name == usage {
			members = append(members, inUsage(structMembers(field.Type))...)
		}
	}
	return members
}

func objectMembers(object map[string]any) (members []string) {
	for name, value := range object {
		members = append(members, name)
		if inner, ok := value.(map[string]any); ok && name == usage {
			members = append(members, inUsage(objectMembers(inner))...)
		}
	}
	return members
}

func schemaMembers(schema *openapi3.SchemaRef) (members []string) {
	for name, inner := range schema.Value.Properties {
		members = append(members, name)
		if name == usage {
			members = append(members, inUsage(schemaMembers(inner))...)
		}
	}
	return members
}

func typedefMembers(t *testing.T) []string {
	source, err := os.ReadFile("../../board/assets/wire.mjs")
	fixture.NoError(t, err)
	names := func(typedef, member string) (found []string) {
		body := fixture.Submatch(t, typedef, string(source))
		for _, match := range regexp.MustCompile(member).FindAllStringSubmatch(body, -1) {
			found = append(found, match[1])
		}
		return found
	}
	row := names(`(?s)@typedef \{object\} Row\b(.*?)\*/`, `@property \{.*\} \[?(\w+)`)
	return append(row, inUsage(names(`@typedef \{\{(.*)\}\} Usage\b`, `(\w+)\??:`))...)
}
