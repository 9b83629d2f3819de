package aepserver

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/simloop"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
)

// loadObservers loads the plain token "all" and grants whose tokens are their
// names. They may observe unless they say otherwise.
func loadObservers(t testing.TB, a *auth.Auth, access *auth.Access, specs ...auth.GrantSpec) {
	t.Helper()
	for _, spec := range specs {
		if spec.May == nil {
			spec.May = []string{"observe"}
		}
		if err := access.Add(spec.Name, spec); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := a.Load([]string{"all"}, access); err != nil {
		t.Fatal(err)
	}
}

// ingestInto adds an event to a fleet without running the loop.
func ingestInto(t testing.TB, s *Surface, name string, e relaytest.Event) {
	t.Helper()
	var sc aep.Scanner
	if err := sc.Scan([]byte(e.JSON())); err != nil {
		t.Fatal(err)
	}
	ev, err := sc.Event()
	if err != nil {
		t.Fatal(err)
	}
	parts := s.Parts()
	if f, err := parts.Hub.Fleet(name); err != nil || !parts.Store.Ingest(f, f.Key.Entry(ev)) {
		t.Fatalf("fleet %s did not take the event: %v", name, err)
	}
	parts.Store.Ring()
}

// viewRig has the fleets default, blue and green, and an observer named after
// each. Blue holds 3 sessions of 3 events.
type viewRig struct{ *rig }

func newViewRig(t *testing.T, specs ...auth.GrantSpec) viewRig {
	r := viewRig{newRig(t, 64<<20)}
	for _, name := range []string{"default", "blue", "green"} {
		specs = append(specs, auth.GrantSpec{Name: name, Fleet: name})
	}
	limits := map[string]auth.FleetLimits{"blue": {BufferEvents: 3, MaxSessions: 3}}
	loadObservers(t, r.Config.Auth, &auth.Access{MaxFleets: 3, Fleets: limits}, specs...)
	return r
}

// feed is publish into a fleet. Each agent is named after its session.
func (r viewRig) feed(fleet, names string) {
	for name := range strings.FieldsSeq(names) {
		seq, _ := strconv.ParseUint(name[1:], 10, 64)
		ingestInto(r.t, r.surface, fleet, relaytest.Event{ID: name, Agent: name[:1], Session: name[:1], Seq: seq})
		r.run()
	}
}

func (r viewRig) watch(token, query, lastID string) *wire {
	return r.reconnect("access_token="+token+"&"+query, lastID)
}

func fromQuery(session string, seq int) string {
	return "from=" + url.QueryEscape(fmt.Sprintf(`[{"session":%q,"epoch":0,"seq":%d}]`, session, seq))
}

func TestR620ReadersSeeOnlyTheirFleet(t *testing.T) {
	for token, want := range map[string]string{"default": "a0 a1", "blue": "a0 a2", "green": "a0 a3", "all": "a0 a1 a0 a2 a0 a3"} {
		r := newViewRig(t)
		live, indexed := r.watch(token, "", ""), r.watch(token, "filter="+url.QueryEscape(`{"agent":"a"}`), "")
		r.feed("default", "a0 a1")
		r.feed("blue", "a0 a2")
		r.feed("green", "a0 a3")
		live.wantOutline(token+" live", want)
		indexed.wantOutline(token+" live with a filter", want)
		r.watch(token, "from=all", "").wantOutline(token+" from=all", want)
		r.watch(token, fromQuery("a", -1), "").wantOutline(token+" from a position", want)
		r.watch(token, "", "q:0:0").wantOutline(token+" after an unknown id", "[replay-exhausted q 0:1] "+want)
	}
}

func TestR620ClosingListsOwnPositions(t *testing.T) {
	r := newViewRig(t)
	w := r.socketWith("blue", helloText, `{"type":"subscribe","id":"q"}`)
	r.feed("blue", "a1")
	r.feed("green", "a7 b7")
	loadObservers(t, r.Config.Auth, &auth.Access{})
	r.worker.EndRevoked()
	r.run()
	_, closing, _ := strings.Cut(strings.Join(w.frames(), "\n"), `"closing"`)
	if !strings.Contains(closing, `"seq":1`) || strings.Contains(closing, `"seq":7`) {
		t.Errorf("closing frame: %s", closing)
	}
}

func TestR621BoundsArePerFleet(t *testing.T) {
	r := newViewRig(t, auth.GrantSpec{Name: "red", Fleet: "red"})
	log := r.recordWarnings()
	r.feed("green", "a0 a1 a2 a3")
	r.feed("blue", "a0 b0 c0 d0 d1 d2 d3")
	r.watch("green", "", "a:0:0").wantOutline("green", "a1 a2 a3")
	if sessions, events, _ := r.surface.Buffered(); sessions != 4 || events != 9 {
		t.Errorf("%d sessions with %d events, want 4 with 9", sessions, events)
	}
	if got := log.String(); !strings.Contains(got, "raise max_sessions in SLUICE_ACCESS") || !strings.Contains(got, "fleet=blue") {
		t.Errorf("warning: %s", got)
	}
	got := string(r.watch("red", "", "").Received())
	if !strings.HasPrefix(got, "HTTP/1.1 503 ") || !strings.Contains(got, "3 fleets (max_fleets") {
		t.Errorf("a fourth fleet: %q", got)
	}
}

func TestR622GrantNarrowsSubscriptions(t *testing.T) {
	r := newViewRig(t, auth.GrantSpec{Name: "wall", Fleet: "blue", Filter: `{"agent":["a","b"]}`, Capture: "none"})
	const filter = `{"agent":["b","c"]}`
	open := func() []*wire {
		return []*wire{
			r.watch("wall", "from=all&capture=full&filter="+url.QueryEscape(filter), ""),
			r.socketWith("wall", helloText, `{"type":"subscribe","id":"q","from":"all","filter":`+filter+`}`),
		}
	}
	live := open()
	for _, name := range []string{"a", "b", "c"} {
		ingestInto(t, r.surface, "blue", relaytest.Event{ID: "event-" + name, Agent: name, Session: name, Data: `{"x":"secret"}`})
	}
	for _, w := range append(live, open()...) {
		if got := w.text(); strings.Count(got, `"event-`) != 1 || !strings.Contains(got, "event-b") || strings.Contains(got, "secret") {
			t.Errorf("want only event-b, without data: %q", got)
		}
	}
}

func TestR623HiddenSessionsLookUnknown(t *testing.T) {
	r := newViewRig(t,
		auth.GrantSpec{Name: "agent", Fleet: "blue", Filter: `{"agent":"a"}`},
		auth.GrantSpec{Name: "session", Fleet: "blue", Filter: `{"session":"e"}`})
	r.feed("blue", "e0 e1 e2 a0 a1 a2 a3 a4 b0 b1 b2 b3 b4 c0")
	r.feed("green", "g0 g1")
	for _, name := range []string{"b", "c", "e", "g", "unknown"} {
		for _, seq := range []int{0, 4} {
			gap := fmt.Sprintf("[replay-exhausted %s 0:%d]", name, seq+1)
			r.watch("agent", fromQuery(name, seq), "").wantOutline("position", gap)
			r.watch("agent", "", fmt.Sprintf("%s:0:%d", name, seq)).wantOutline("last id", gap+" [replay-exhausted a 0:2] a2 a3 a4")
		}
	}
	r.watch("agent", fromQuery("a", 0), "").wantOutline("own gap", "[replay-exhausted a 0:2] a2 a3 a4")
	r.watch("agent", fromQuery("a", 3), "").wantOutline("no gap", "a4")
	r.watch("session", fromQuery("e", 0), "").wantOutline("granted by name", "[replay-exhausted e 0:3]")
}

func TestR623EvictionDuringReplayIsReported(t *testing.T) {
	r := newViewRig(t, auth.GrantSpec{Name: "agent", Fleet: "blue", Filter: `{"agent":"probe"}`})
	for seq := range uint64(3) {
		ingestInto(t, r.surface, "blue", relaytest.Padded("a", seq, "notice", 1<<20))
	}
	w := r.socketWith("agent", helloText)
	w.Stall()
	w.Room(1000)
	w.say(`{"type":"subscribe","id":"q","from":"all"}`)
	r.feed("blue", "b0 c0 d0")
	w.Room(simloop.Unlimited)
	r.run()
	if got := w.frames(); !strings.Contains(got[len(got)-1], "replay-exhausted") {
		t.Errorf("frames: %.100q", got)
	}
}

func TestR624ResumingAllFleets(t *testing.T) {
	r := newViewRig(t)
	r.feed("blue", "a0 a1 a2 a3")
	r.feed("green", "a8 a9 g0")
	r.feed("blue", "b0")
	r.feed("green", "g1")
	r.watch("all", fromQuery("g", 0), "").wantOutline("name in one fleet", "g1")
	r.watch("all", "", "g:0:0").wantOutline("id in one fleet", "b0 g1")
	const both = "[replay-exhausted a 0:1] a1 a2 a3 a8 a9"
	r.watch("all", fromQuery("a", 9), "").wantOutline("name in two fleets", both)
	r.watch("all", "", "a:0:9").wantOutline("id in two fleets", both+" g0 b0 g1")
	entries, _ := r.Config.Events.Capacity()
	r.feed("default", strings.Repeat("z0 ", entries+1))
	r.watch("all", "", "g:0:0").wantOutline("id that left the log", "b0 g1 z0")
}

func TestR625ReadingNeedsRightAndConnection(t *testing.T) {
	r := newViewRig(t, auth.GrantSpec{Name: "one", MaxConnections: 1}, auth.GrantSpec{Name: "blind", May: []string{"publish"}})
	f := func(method, query, status string) *wire {
		t.Helper()
		w := r.dial()
		w.send(method + " /stream?access_token=" + query + " HTTP/1.1\r\nHost: x\r\n\r\n")
		if got := w.text(); !strings.HasPrefix(got, "HTTP/1.1 "+status) {
			t.Errorf("%s %s: %q, want %s", method, query, got, status)
		}
		return w
	}
	f("GET", "blind", "403")
	f("HEAD", "one", "200")
	f("GET", "one&live=0", "200")
	f("GET", "one&from=x", "400")
	open := f("GET", "one", "200")
	f("GET", "one", "429")
	open.Reset()
	f("GET", "one", "200")

	w := r.socketWith("blind", helloText, `{"type":"subscribe","id":"q"}`)
	r.feed("default", "a0")
	if got := w.frames(); len(got) != 2 || !strings.Contains(got[1], `"unauthorized"`) {
		t.Errorf("subscribe without the right: %q", got)
	}
}

func TestEqualViewsShareAGroup(t *testing.T) {
	const filter = `{"agent":"a"}`
	r := newViewRig(t, auth.GrantSpec{Name: "x", Fleet: "blue", Filter: filter}, auth.GrantSpec{Name: "y", Fleet: "blue", Filter: filter})
	r.watch("x", "", "")
	for _, token := range []string{"y", "blue", "green"} {
		r.watch(token, "filter="+url.QueryEscape(filter), "")
	}
	if n := r.worker.Set().Groups(); n != 2 {
		t.Errorf("%d groups, want one for each fleet", n)
	}
}

// Covers R607.
func TestNamedFleetKeepsItsPlace(t *testing.T) {
	r := newRightsRig(t)
	loadObservers(t, r.Config.Auth, &auth.Access{MaxFleets: 3, Fleets: map[string]auth.FleetLimits{"named": {}}})
	for _, c := range []struct {
		fleet string
		fits  bool
	}{{"first", true}, {"second", false}, {"named", true}} {
		if _, err := r.Hub.Fleet(c.fleet); (err == nil) != c.fits {
			t.Errorf("fleet %q: error %v, want it to fit: %v", c.fleet, err, c.fits)
		}
	}
}
