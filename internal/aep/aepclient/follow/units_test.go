package follow

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// R173: positions are bounded, and a request takes the newest that fit.
func TestPositionsBounded(t *testing.T) {
	var ps positions
	evictions := 0
	for i := range maxSessions + 1 {
		if ps.advance(key{session: fmt.Sprint(i)}, point{0, 5}) {
			evictions++
		}
	}
	if evictions != 1 || len(ps.of) > maxSessions || ps.named("0") != nil {
		t.Errorf("%d evictions, %d positions", evictions, len(ps.of))
	}
	if from, whole := ps.newest(3, maxQueryBytes); whole || len(from) != 3 || from[0].Session != fmt.Sprint(maxSessions) {
		t.Errorf("%v, %v", from, whole)
	}
	from, _ := ps.newest(maxFrom, maxQueryBytes)
	if n := len(new(follower).query(&request{from: from}).Encode()); n > maxQueryBytes || n < maxQueryBytes/2 {
		t.Errorf("a query of %d bytes", n)
	}
}

// Memory is bounded, and keeps what is met again.
func TestMemory(t *testing.T) {
	m := newMemory(100)
	id := func(i int) identity { id, _ := identify(nil, "source", fmt.Sprint(i)); return id }
	for i := range 1000 {
		if m.has(id(i)) {
			t.Fatalf("%d is remembered before it came", i)
		}
		m.add(id(i))
		if !m.has(id(0)) {
			t.Fatalf("0 is forgotten at %d", i)
		}
		if n := len(m.young) + len(m.old); n > 200 {
			t.Fatalf("%d identities", n)
		}
		// What is asked for counts as new too: 0, and this one.
		if back := id(i - min(i, 40)); i%40 == 0 && !m.has(back) {
			t.Fatalf("%d is forgotten at %d", i-40, i)
		}
	}
	if m.has(id(500)) {
		t.Error("500 is remembered still")
	}
	if a, _ := identify(nil, "ab", "c"); a == first(identify(nil, "a", "bc")) {
		t.Error("two pairs look the same")
	}
}

func first(id identity, _ []byte) identity { return id }

// The newest identities are kept for the state file, oldest first.
func TestMemoryRecent(t *testing.T) {
	m := newMemory(10)
	for i := range maxRecent + 3 {
		m.add(identity{byte(i), byte(i >> 8)})
	}
	got := m.appendRecent(nil)
	if len(got) != maxRecent*identityBytes || got[0] != 3 {
		t.Errorf("%d bytes, the first is %d", len(got), got[0])
	}
}

// R274, R424a.
func TestComment(t *testing.T) {
	f := func(text string, want item) {
		t.Helper()
		if got := comment(text); got != want {
			t.Errorf("%q: %+v, want %+v", text, got, want)
		}
	}
	other := item{what: isOther}
	f("ping", other)
	f("", other)
	f("open 7f3a", item{what: isBoot, text: "7f3a"})
	f("shed 12", item{what: isShed, n: 12})
	f("shed many", other)
	f("token-revoked", item{what: isClosing, text: "token-revoked"})
	f("history-reset", item{what: isClosing, text: "history-reset"})
	f("shutting-down", item{what: isClosing, text: "shutting-down"})
	f("replay-exhausted s 1:8", item{what: isGap, session: "s", at: point{1, 8}})
	f("replay-exhausted a b: c 0:0", item{what: isGap, session: "a b: c"})
	f("replay-exhausted s", other)
	f("replay-exhausted s 1", other)
	f("replay-exhausted s x:1", other)
}

func TestParseSince(t *testing.T) {
	f := func(text string, want aep.Position, all, ok bool) {
		t.Helper()
		p, gotAll, err := ParseSince(text)
		if p != want || gotAll != all || (err == nil) != ok || !ok && !errors.Is(err, ErrOptions) {
			t.Errorf("%q: %v, %v, %v", text, p, gotAll, err)
		}
	}
	f("all", aep.Position{}, true, true)
	f("s:0:41", aep.Position{Session: "s", Seq: 41}, false, true)
	f("a:b:2:7", aep.Position{Session: "a:b", Epoch: 2, Seq: 7}, false, true)
	for _, bad := range []string{"", "s", "s:1", ":0:1", "s:0:-1", "s:0:x", "ALL"} {
		f(bad, aep.Position{}, false, false)
	}
}

func TestSelection(t *testing.T) {
	f := func(s Selection, want string, ok bool) {
		t.Helper()
		got, err := s.Filter()
		if got != want || (err == nil) != ok || !ok && !errors.Is(err, ErrOptions) {
			t.Errorf("%+v: %s, %v; want %s", s, got, err, want)
		}
	}
	f(Selection{}, "", true)
	f(Selection{Sessions: []string{"a,b", "<c>"}}, `{"session":["a,b","<c>"]}`, true)
	f(Selection{Agents: []string{"x"}, Types: []string{"tool.*"}, Severity: "warning"},
		`{"agent":["x"],"severity":{"gte":"warning"},"type":["tool.*"]}`, true)
	f(Selection{Severity: "loud"}, "", false)
	f(Selection{Types: []string{"*"}}, "", false)
}

func TestQuery(t *testing.T) {
	f := follower{o: Options{Filter: `{"agent":"a"}`, Ceiling: "metadata"}}
	for _, live := range []bool{false, true} {
		query := f.query(&request{live: live, from: []aep.Position{{Session: "ü:1", Epoch: 1, Seq: 4}}})
		if query.Get("from") != `[{"session":"ü:1","epoch":1,"seq":4}]` || query.Get("capture") != "metadata" ||
			query.Get("filter") == "" || (query.Get("live") == "0") == live {
			t.Errorf("live %v: %v", live, query)
		}
	}
}

func TestRetryAfter(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for value, want := range map[string]time.Duration{
		"": 0, "7": 7 * time.Second, "-7": 0, "soon": 0,
		"Thu, 01 Jan 2026 00:00:09 GMT": 9 * time.Second, "Thu, 01 Jan 2025 00:00:09 GMT": 0,
	} {
		if got := client.RetryAfter(value, now); got != want {
			t.Errorf("%q: %v, want %v", value, got, want)
		}
	}
}

// A state file is read as it was written.
func TestStateRoundTrip(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state")
	if _, found, err := readState(path); found || err != nil {
		t.Fatalf("a file that is not there: %v, %v", found, err)
	}
	want := state{
		Format: stateFormat, Boot: "b", Alive: time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC),
		Sessions: []stateTrack{
			{Session: "<a>\n", Epoch: 1, Seq: -1},
			{Session: "b", Seq: 5, Above: []stateSeen{{make([]byte, identityBytes)}}},
		},
		Recent: make([]byte, 3*identityBytes),
	}
	for range 2 { // the second replaces the first
		if err := want.write(path); err != nil {
			t.Fatal(err)
		}
	}
	got, found, err := readState(path)
	if !found || err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v, %v; want %+v", got, found, err, want)
	}
	if left, _ := filepath.Glob(path + "*"); len(left) != 1 {
		t.Errorf("files left: %v", left)
	}
	if err := want.write(filepath.Join(path, "x")); !errors.Is(err, ErrState) {
		t.Errorf("a path that cannot be: %v", err)
	}
}

// A state file that cannot be used is an error, not a new beginning.
func TestStateCorrupt(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"torn":             `{"sluice_tail":1,"sessions":[{"session":"a","ep`,
		"other":            `{"hello":1}`,
		"array":            `[]`,
		"later format":     `{"sluice_tail":2}`,
		"two":              `{"sluice_tail":1} {"sluice_tail":1}`,
		"no session":       `{"sluice_tail":1,"sessions":[{"session":"","epoch":0,"seq":1}]}`,
		"negative epoch":   `{"sluice_tail":1,"sessions":[{"session":"a","epoch":-1,"seq":1}]}`,
		"below the first":  `{"sluice_tail":1,"sessions":[{"session":"a","epoch":0,"seq":-2}]}`,
		"fraction":         `{"sluice_tail":1,"sessions":[{"session":"a","epoch":0,"seq":1.5}]}`,
		"twice":            `{"sluice_tail":1,"sessions":[{"session":"a"},{"session":"a"}]}`,
		"short identity":   `{"sluice_tail":1,"sessions":[{"session":"a","above":[{"id":"AAAA"}]}]}`,
		"odd identities":   `{"sluice_tail":1,"recent":"AAAA"}`,
		"identity no text": `{"sluice_tail":1,"recent":"!"}`,
	} {
		path := filepath.Join(dir, strings.ReplaceAll(name, " ", "-"))
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		err := Follow(t.Context(), Options{Relay: at(t, relaytest.RefusingAddr(t)), State: path}, newCollector())
		if !errors.Is(err, ErrState) || !strings.Contains(err.Error(), path) {
			t.Errorf("%s: %v", name, err)
		}
		if got, _ := os.ReadFile(path); string(got) != text {
			t.Errorf("%s: the file was changed to %q", name, got)
		}
	}
}

func TestOptionsRefused(t *testing.T) {
	for name, o := range map[string]Options{
		"filter":        {Filter: `{"data":1}`},
		"no JSON":       {Filter: `{`},
		"capture":       {Ceiling: "loud"},
		"all, from":     {All: true, From: []aep.Position{{Session: "a"}}},
		"cursor, since": {Cursor: "now", Since: "2d"},
		"since":         {Since: "soon"},
		"position":      {From: []aep.Position{{Session: ""}}},
	} {
		o.Relay = at(t, relaytest.RefusingAddr(t))
		if err := Follow(t.Context(), o, newCollector()); !errors.Is(err, ErrOptions) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func FuzzComment(f *testing.F) {
	for _, seed := range []string{"ping", "open x", "replay-exhausted a b 1:2", "shed 9", "replay-exhausted  :"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if it := comment(text); it.what == 0 || it.what == isEvent || it.what == isUp {
			t.Errorf("%q: %+v", text, it)
		}
	})
}

func FuzzState(f *testing.F) {
	f.Add([]byte(`{"sluice_tail":1,"sessions":[{"session":"a","epoch":1,"seq":2,"above":[{"epoch":1,"seq":4,"id":"AAAAAAAAAAAAAAAAAAAAAA=="}]}]}`))
	f.Add([]byte(`{"sluice_tail":1,"recent":""}`))
	path := filepath.Join(f.TempDir(), "state")
	f.Fuzz(func(t *testing.T, text []byte) {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		s, found, err := readState(path)
		if (err == nil) != found && len(bytes.TrimSpace(text)) > 0 {
			t.Fatalf("found %v, %v", found, err)
		}
		if found {
			fl := follower{memory: newMemory(10)}
			fl.load(&s)
		}
	})
}

// Covers R1241.
func TestSkipIsNoGapInASessionThatOnlyReports(t *testing.T) {
	for session, want := range map[string]bool{"s": true, "s.otel": false} {
		k := key{session, "source"}
		c := coverage{upTo: map[key]point{k: {0, 100}}, exact: map[key]bool{}}
		if _, skips := c.check(&event{key: k, at: point{0, 200}}, false); skips != want {
			t.Errorf("%s: skips is %t", session, skips)
		}
	}
}
