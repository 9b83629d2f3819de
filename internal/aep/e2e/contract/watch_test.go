package contract

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/aepclient/sessions"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// watchFrame is any frame that a watcher gets.
type watchFrame struct {
	sessions.Frame
	ID   string
	May  []string
	Open bool
}

func (m watchFrame) String() string {
	return strings.Join(strings.Fields(fmt.Sprintln(m.Type, m.Fleet, m.Name, m.State, m.Run)), " ")
}

// watcher reads a watch over either transport.
type watcher struct {
	t    *testing.T
	text func() string
}

func watchStream(t *testing.T, f *fixture.Relay, query string, o relaytest.StreamOptions) watcher {
	t.Helper()
	o.Token = f.Token
	s, err := relaytest.OpenStream(f.Addr, "/sessions?watch=1&"+query, o)
	fixture.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return watcher{t, func() string {
		for {
			b, err := s.Next(poll.Patience)
			if fixture.NoError(t, err); b.Event != "" || b.HasID {
				t.Fatalf("a watch has the block %q", b.Raw)
			}
			if b.IsEvent() && !fixture.IsFrame(b.Data, "ping") {
				return b.Data
			}
		}
	}}
}

func watchSocket(w *fixture.Socket, members string) watcher {
	w.Say(`{"type":"watch","id":"w"` + members + `}`)
	return watcher{w.T, w.Text}
}

func (v watcher) next() (m watchFrame) {
	v.t.Helper()
	fixture.NoError(v.t, json.Unmarshal([]byte(v.text()), &m))
	return m
}

func (v watcher) want(frames ...string) {
	v.t.Helper()
	for _, want := range frames {
		if got := v.next().String(); got != want {
			v.t.Fatalf("got %q, want %q", got, want)
		}
	}
}

// snapshot wants one with these rows, in any order, and returns its first frame.
func (v watcher) snapshot(rows ...string) watchFrame {
	v.t.Helper()
	first, got := v.next(), []string{}
	if first.Type != "snapshot" {
		v.t.Fatalf("got %q, want a snapshot", first)
	}
	for m := v.next(); m.Type != "snapshot.end"; m = v.next() {
		got = append(got, m.String())
	}
	slices.Sort(got)
	fixture.WantTexts(v.t, "the snapshot", got, rows)
	return first
}

func runStarts(session string, seq int) string {
	return relaytest.Event{Session: session, Seq: uint64(seq), Type: "run.started", Run: fmt.Sprint("r", seq)}.JSON()
}

func asks(session string, seq int) string {
	return relaytest.Event{ID: "q-" + session, Session: session, Seq: uint64(seq), Type: "attention.requested", Data: `{"kind":"input","prompt":"?"}`}.JSON()
}

func resolves(session string, seq int) string {
	id := "q-" + session
	return relaytest.Event{Session: session, Seq: uint64(seq), Type: "attention.resolved", Subject: id, Cause: id, Data: `{"resolution":"answered"}`}.JSON()
}

func withTick(tick string, env map[string]string) map[string]string {
	if env == nil {
		env = map[string]string{}
	}
	env["SLUICE_WATCH_TICK"] = tick
	return env
}

// Covers R1120 and R1121.
func TestWatchGetsASnapshotAndThenChanges(t *testing.T) {
	t.Parallel()
	for _, env := range []map[string]string{nil, historyEnv(t)} {
		f := fixture.Start(t, withTick("10ms", env))
		f.Post(t, runStarts("a", 0), runStarts("b", 0))
		viewers := []watcher{
			watchSocket(f.Socket(t, ""), ""),
			watchSocket(f.Socket(t, ""), `,"delay":"30ms","capture":"none"`),
			watchStream(t, f, "", relaytest.StreamOptions{}),
			watchStream(t, f, "capture=metadata&delay=30ms", relaytest.StreamOptions{HTTP10: true}),
		}
		for i, v := range viewers {
			m := v.snapshot("row a active r0", "row b active r0")
			if (m.ID == "w") != (i < 2) || time.Since(m.Now).Abs() > time.Minute || !m.Open || fmt.Sprint(m.May) != "[observe]" {
				t.Errorf("the snapshot begins with %#v", m)
			}
		}
		f.Post(t, runStarts("c", 0))
		for _, v := range viewers {
			v.want("row c active r0")
		}
		f.Do(t, "DELETE", f.Request("DELETE", "/sessions?session=a"))
		for _, v := range viewers {
			v.want("row.removed a")
		}
	}
}

// Covers R1122 and R1124.
func TestWatchFiltersWholeSessions(t *testing.T) {
	t.Parallel()
	f := fixture.StartWithToken(t, withTick("10ms", nil))
	f.Post(t, asks("a", 0), runStarts("b", 0), relaytest.Event{Session: "c", Agent: "other", Type: "attention.requested"}.JSON())
	viewers := []watcher{
		watchSocket(f.Socket(t, ""), `,"filter":{"state":["waiting","idle"],"agent":"probe"}`),
		watchStream(t, f, "state=waiting&state=idle&agent=probe", relaytest.StreamOptions{}),
	}
	for _, v := range viewers {
		if m := v.snapshot("row a waiting"); m.Open || !slices.Contains(m.May, "control") {
			t.Errorf("the snapshot begins with %#v", m)
		}
	}
	for _, step := range [][2]string{{asks("b", 1), "row b waiting r0"}, {resolves("a", 1), "row.removed a"}, {resolves("b", 2), "row.removed b"}} {
		f.Post(t, step[0])
		for _, v := range viewers {
			v.want(step[1])
		}
	}
}

// Covers R1122.
func TestWatchRefusesABadFilter(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	fixture.WantStatusText(t, "state", f.Get(t, "/sessions?watch=1&state=busy"), 400, `"busy" is not one of waiting`)
	w := f.Socket(t, "")
	v := watchSocket(w, "")
	v.snapshot()
	for members, detail := range map[string]string{
		`"filter":{"state":"busy"}`: `"busy" is not one of`,
		`"filter":{"type":"a.b"}`:   `cannot filter by "type"`,
		`"filter":{"host":[1]}`:     "filter.host must be",
		`"filter":[]`:               "must be a JSON object",
		`"capture":"all"`:           "capture must be",
	} {
		watchSocket(w, ","+members)
		if e := w.Refused("invalid-filter"); !strings.Contains(e.Detail, detail) {
			t.Errorf("%s is refused with %q", members, e.Detail)
		}
	}
	f.Post(t, asks("a", 0))
	v.want("row a waiting")
}

// Covers R1123. The tick and the delay outlast the test.
func TestOnlyQuestionsAndTheirEndsPassTheTick(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, withTick("1m", nil))
	v := watchSocket(f.Socket(t, ""), `,"delay":"10s"`)
	v.snapshot()
	for seq := range 20 {
		f.Post(t, runStarts("busy", seq))
	}
	f.Post(t, asks("a", 0))
	v.want("row a waiting")
	f.Post(t, resolves("a", 1))
	v.want("row a active")
}

// Covers R1123.
func TestOneRowForEachTickAndNoneWithoutAChange(t *testing.T) {
	t.Parallel()
	const tick = 50 * time.Millisecond
	f := fixture.Start(t, withTick(tick.String(), nil))
	began := time.Now()
	v := watchSocket(f.Socket(t, ""), "")
	v.snapshot()
	for seq := range 200 {
		f.Post(t, runStarts("a", seq))
	}
	rows := 1
	for v.next().Run != "r199" {
		rows++
	}
	if most := int(time.Since(began) / tick); rows > most {
		t.Errorf("%d rows in %d ticks", rows, most)
	}
	f.Post(t, relaytest.Event{Session: "a", Seq: 200}.JSON())
	for _, name := range []string{"b", "c"} { // two ticks
		f.Post(t, runStarts(name, 0))
		v.want("row " + name + " active r0")
	}
}

// Covers R1120 and R1128.
func TestSocketHasOneWatchBesideItsSubscriptions(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, withTick("10ms", nil))
	f.Post(t, runStarts("a", 0), asks("b", 0))
	w := f.Socket(t, "")
	w.Subscribe(`{"type":"subscribe","id":"q","filter":{"session":"events"}}`)
	began := time.Now()
	w.Say(slices.Repeat([]string{`{"type":"watch","id":"storm"}`}, 1000)...)
	v, snapshots := watchSocket(w, `,"filter":{"state":"waiting"}`), 1
	for m := v.next(); m.ID != "w"; m = v.next() {
		if m.Type == "snapshot" {
			snapshots++
		}
	}
	if most := 1 + int(time.Since(began)/(200*time.Millisecond)); snapshots > most {
		t.Errorf("%d snapshots, want at most %d", snapshots, most)
	}
	v.want("row b waiting", "snapshot.end")
	f.Post(t, runStarts("events", 0))
	v.want("run.started events r0")

	other := watchSocket(f.Socket(t, ""), `,"filter":{"state":"waiting"}`)
	other.snapshot("row b waiting")
	w.Say(`{"type":"unsubscribe","id":"w"}`)
	v.want("unsubscribed")
	f.Post(t, asks("c", 0))
	other.want("row c waiting")
	f.Post(t, runStarts("events", 1))
	v.want("run.started events r1")
}

// Covers R1120.
func TestClusterWatchWorksOnAnyNode(t *testing.T) {
	t.Parallel()
	env := withTick("10ms", clusterEnv(natstest.Start(t, 1)))
	nodes := []*fixture.Relay{fixture.Start(t, env), fixture.Start(t, env)}
	viewers := []watcher{watchSocket(nodes[0].Socket(t, ""), ""), watchStream(t, nodes[1], "", relaytest.StreamOptions{})}
	for _, v := range viewers {
		v.snapshot()
	}
	for i, step := range [][2]string{{runStarts("a", 0), "row a active r0"}, {asks("a", 1), "row a waiting r0"}, {resolves("a", 2), "row a active r0"}} {
		nodes[i%2].Post(t, step[0])
		for _, v := range viewers {
			v.want(step[1])
		}
	}
}

// Covers R1105, R1108 and R1109.
func TestClusterRowShowsAClaimAndAnAnswerOnAnotherNode(t *testing.T) {
	t.Parallel()
	const respond = "control.attention.respond"
	env := withTick("10ms", clusterEnv(natstest.Start(t, 1)))
	here, there := fixture.StartWithToken(t, env), fixture.StartWithToken(t, env)
	board := here.Socket(t, "")
	v := watchSocket(board, "")
	v.snapshot()
	await := func(state string, connected bool) watchFrame {
		for {
			if m := v.next(); m.State == state && m.Connected == connected {
				return m
			}
		}
	}

	agent := openTarget(t, there, "a", `{"control":{"accepts":["`+respond+`"]}}`)
	agent.Say(asks("a", 1))
	fixture.WantTexts(t, "the row's commands", await("waiting", true).Commands, []string{respond})
	fixture.WantStatusText(t, "the list", here.Get(t, "/sessions", here.Auth()...), 200, `"commands":["`+respond+`"]`)

	answer := relaytest.Event{Type: respond, Session: "a", NoSeq: true, Subject: "q-a", Cause: "q-a", Data: `{"answer":{"text":"yes"}}`}.JSON()
	board.Say(answer)
	fixture.WantTexts(t, "the agent", agent.Replayed(1), []string{answer})
	agent.Say(resolves("a", 2))
	await("active", true)

	_ = agent.Close()
	if m := await("active", false); m.Commands != nil {
		t.Errorf("without its agent, the row has the commands %q", m.Commands)
	}
}
