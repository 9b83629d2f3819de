package contract

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
)

// TestWhichTypesAreCommands: which types are commands, seen by what a POST of each
// answers: a command has no sequence and is refused there, the others have one.
// Covers R140.
func TestWhichTypesAreCommands(t *testing.T) {
	t.Parallel()
	f := fixture.StartWithToken(t, nil)
	held := 0
	for typ, command := range map[string]bool{
		"control.attention.respond": true, "control.cancel": true, "control.pause": true, "control.resume": true,
		"x.acme.control.zap": true, "x.a-b_9.control.a.b": true, "x.control.control.a": true,
		"control.accepted": false, "control.rejected": false, "control.cancelled": false, "control.cancel.all": false,
		"control.attention.responded": false, "x.control.cancel.now": false, "x.acme.controls.a": false, "x.acme.a.control": false,
	} {
		without := relaytest.Command(typ, "s").JSON()
		with := relaytest.Event{Type: typ, Session: "s", Seq: uint64(held)}.JSON()
		wantWithout, wantWith := 400, 202
		if command {
			wantWithout, wantWith = 403, 400
		} else {
			held++
		}
		if r := f.PostBody(t, fixture.NDJSON, without); r.Status != wantWithout {
			t.Errorf("%s without seq: %d %q, want %d", typ, r.Status, r.Body, wantWithout)
		}
		if r := f.PostBody(t, fixture.NDJSON, with); r.Status != wantWith {
			t.Errorf("%s with seq: %d %q, want %d", typ, r.Status, r.Body, wantWith)
		}
	}
	if got := f.Held(t); len(got) != held {
		t.Errorf("%d events held, want the %d that are no commands", len(got), held)
	}
}

// TestCommandsMakeNoClaim: neither a command that is routed nor one that is
// refused makes a claim, a session, or anything to replay.
// Covers R141.
func TestCommandsMakeNoClaim(t *testing.T) {
	t.Parallel()
	f := fixture.StartWithToken(t, nil)
	target, sender := openTarget(t, f, "s", `{}`), f.Socket(t, "")
	before := f.Held(t)
	for _, session := range []string{"s", "t", "s", "t"} {
		command := relaytest.Command("control.pause", session).JSON()
		sender.Say(command)
		if session == "s" {
			wantRefusal(t, sender, command, "")
			fixture.WantTexts(t, "target", target.Replayed(1), []string{command})
		} else {
			wantRefusal(t, sender, command, "no-route")
		}
	}
	fixture.WantTexts(t, "claims", claimsOf(t, f, sender), []string{"s"})
	fixture.WantTexts(t, "held", f.Held(t), before)
	if h := f.Health(t); h.Sessions != 1 {
		t.Errorf("%d sessions, want 1", h.Sessions)
	}
}

// TestIdentityIsNotCompared: who a connection says it is has nothing to do
// with the agent and source of its events.
// Covers R147.
func TestIdentityIsNotCompared(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	w := f.Socket(t, `{"type":"hello","versions":["0.1"],"role":"emitter","identity":{"agent":"me","instance":"i"}}`)
	var want []string
	for i, agent := range []string{"me", "somebody else", "aep-relay"} {
		e := relaytest.Event{Session: "s", Seq: uint64(i), Agent: agent, Source: "aep://elsewhere/agent/" + fmt.Sprint(i)}.JSON()
		w.Say(e)
		want = append(want, e)
	}
	fixture.WantTexts(t, "answers", w.Barrier(), nil)
	fixture.WantTexts(t, "held", f.Held(t), want)
	fixture.WantTexts(t, "claims", claimsOf(t, f, w), []string{"s"})
}

// TestSessionNames: one buffer for each name, whoever writes it and however
// it is escaped; names are compared code point for code point.
// Covers R160.
func TestSessionNames(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	named := func(spelled string, seq int) string {
		e := relaytest.Event{Session: "NAME", Seq: uint64(seq)}
		e.Source, e.Agent = fmt.Sprint("aep://emitter/", seq), fmt.Sprint("agent ", seq)
		return strings.Replace(e.JSON(), `"NAME"`, spelled, 1)
	}
	for i, group := range [][]string{
		{`"caf\u00e9"`, `"café"`, `"c\u0061fé"`}, // composed
		{"\"cafe\u0301\"", `"cafe\u0301"`},       // decomposed
		{`"Café"`},
		{`"café "`},
		{`"a\/b"`, `"a/b"`},
		{`"\ud83d\ude00"`, `"😀"`},
		{`"a\u0000b"`},
		{`"ab"`},
		{"\"\ufffd\"", `"\ud800"`, `"\udfff"`}, // lone surrogates are U+FFFD
	} {
		if h := f.Health(t); h.Sessions != i {
			t.Errorf("before %s: %d sessions held, want %d", group[0], h.Sessions, i)
		}
		var want []string
		for seq, spelled := range group {
			e := named(spelled, seq)
			f.Post(t, e)
			want = append(want, e)
		}
		for _, spelled := range group {
			got := fixture.Texts(f.Replay(t, query("from", `[{"session":`+spelled+`}]`)))
			fixture.WantTexts(t, "session "+spelled, got, want)
		}
	}
}

// TestAllWins: under from=all a cursor adds neither a marker nor events.
// Covers R277.
func TestAllWins(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, map[string]string{"AEP_BUFFER": "2"})
	for seq := range uint64(4) {
		f.Post(t, at{3, seq}.event("s"))
	}
	want := []string{at{3, 2}.event("s"), at{3, 3}.event("s")}
	for _, cursor := range []string{"s:3:0", "s:3:2", "s:3:3", "s:9:9"} {
		fixture.WantTexts(t, "Last-Event-ID "+cursor, fixture.Texts(f.Replay(t, "from=all", "Last-Event-ID: "+cursor)), want)
	}
	fixture.WantTexts(t, "the cursor alone", fixture.Texts(f.Replay(t, "", "Last-Event-ID: s:3:2")), want[1:])
}

// TestReplacedFilter: a filter that is replaced no longer counts against
// the 1 MiB of its connection (R320).
// Covers R324.
func TestReplacedFilter(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	w := f.Socket(t, "")
	filter := func(c string) string { return `{"id":"` + strings.Repeat(c, 64<<10-len(`{"id":""}`)) + `"}` }
	for i := range 15 {
		w.Subscribe(fmt.Sprintf(`{"type":"subscribe","id":%d,"filter":%s}`, i, filter("x")))
	}
	for i := range 40 {
		w.Subscribe(`{"type":"subscribe","id":"q","filter":` + filter(string(rune('a'+i%26))) + `}`)
	}
	w.Say(`{"type":"subscribe","id":"more","filter":{"id":"x"}}`)
	w.Refused("limit-exceeded")
	w.Subscribe(`{"type":"subscribe","id":"q"}`)
	w.Subscribe(`{"type":"subscribe","id":"more","filter":{"id":"x"}}`)
}

// TestDotDecides: what has a dot in its type is an event, whatever the rest
// of it looks like.
// Covers R305.
func TestDotDecides(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, nil)
	w := f.Socket(t, "")
	for _, typ := range []string{".", "a.", ".hello", "ping.", "subscribe.now", "roster.", "tool.completed"} {
		w.Say(`{"type":` + relaytest.Quote(typ) + `,"id":"x"}`)
		if got := w.Barrier(); len(got) != 1 || !strings.Contains(got[0], `"invalid-event"`) {
			t.Errorf("type %q answered %q, want invalid-event", typ, got)
		}
	}
	e := relaytest.Event{Session: "s"}.JSON()
	for _, typ := range []string{"toolcompleted", "progress_status", "progress\u2024status"} {
		w.Say(strings.Replace(e, "progress.status", typ, 1))
		fixture.WantTexts(t, "an unknown frame of type "+typ, w.Barrier(), nil)
	}
	fixture.WantTexts(t, "held", f.Held(t), nil)
	w.Say(strings.Replace(e, "progress.status", `progress\u002estatus`, 1))
	fixture.WantTexts(t, "an escaped dot is a dot", w.Barrier(), nil)
	if got := f.Held(t); len(got) != 1 {
		t.Errorf("held %q, want the event", got)
	}
}

// TestPlainTokenSendsCommands: with a plain token, in either form, any role may
// command; nothing else is asked.
// Covers R402.
func TestPlainTokenSendsCommands(t *testing.T) {
	t.Parallel()
	f := fixture.StartWithToken(t, nil)
	target := openTarget(t, f, "s", `{"control":{"accepts":["control.pause"]}}`)
	for _, role := range []string{"consumer", "emitter", "both", "stranger"} {
		rw, err := relaytest.DialWS(f.Addr, relaytest.WithToken("/socket", fixture.Token), relaytest.WSOptions{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = rw.Close() })
		query := &fixture.Socket{WS: rw, T: t}
		query.Say(`{"type":"hello","versions":["0.1"],"role":"` + role + `"}`)
		query.Frame("hello")
		header := f.Socket(t, `{"type":"hello","versions":["0.1"],"role":"`+role+`"}`)
		for _, w := range []*fixture.Socket{query, header} {
			command := relaytest.Command("control.pause", "s").JSON()
			w.Say(command)
			fixture.WantTexts(t, "R394: the sender, role "+role, w.Barrier(), nil)
			fixture.WantTexts(t, "the target, role "+role, target.Replayed(1), []string{command})
		}
	}
}

// refusalTime is what refusing 4 MiB may take on a machine that is slow and has
// other work. With the square of their length it would be hours.
const refusalTime = time.Minute

// TestRefusalCost: what is refused is refused in a time that grows with its
// length, not with its square: 4 MiB of the worst in far less than refusalTime.
// Covers R472.
func TestRefusalCost(t *testing.T) {
	if testing.Short() || slow.Race {
		t.Skip("moves too many megabytes for -short or the race detector")
	}
	t.Parallel()
	f := fixture.Start(t, nil)
	const size = 4 << 20
	good := relaytest.Event{Session: "s"}.JSON()
	open := good[:len(good)-1] // without its closing brace
	fill := func(unit string) string { return strings.Repeat(unit, size/len(unit)) }
	counted := func(format string) string {
		var b strings.Builder
		for i := 0; b.Len() < size; i++ {
			fmt.Fprintf(&b, format, i)
		}
		return b.String()
	}
	for _, c := range []struct {
		name, contentType, body string
		status                  int
		code                    string
	}{
		{"open brackets", fixture.JSON, fill("["), 400, "invalid-json"},
		{"open objects", fixture.JSON, fill(`{"a":`), 400, "invalid-json"},
		{"one name again and again", fixture.JSON, open + fill(`,"x":1`) + "}", 400, "invalid-event"},
		{"many names, the last a repeat", fixture.JSON, open + counted(`,"a%d":1`) + `,"a0":1}`, 400, "invalid-event"},
		{"many escaped names", fixture.JSON, open + counted(`,"\u0061%d":1`) + `,"A":1}`, 400, "invalid-event"},
		{"long name", fixture.JSON, open + `,"` + fill("a") + `":1}`, 400, "invalid-event"},
		{"long sequence number", fixture.JSON, open + `,"epoch":1` + fill("0") + "}", 400, "invalid-event"},
		{"long exponent", fixture.JSON, open + `,"epoch":1e` + fill("9") + "}", 400, "invalid-event"},
		{"long fraction", fixture.JSON, open + `,"x":1.` + fill("0") + "1}", 400, "invalid-event"},
		{"escapes with a bad end", fixture.JSON, open + `,"x":"` + fill(`\u00e9`) + `\u12"}`, 400, "invalid-json"},
		{"white space with a bad end", fixture.JSON, open + fill(" ") + "x", 400, "invalid-json"},
		{"deep and wide data with a bad end", fixture.JSON, open + `,"data":{"a":[` + fill(`{"b":[1,2]},`) + `}`, 400, "invalid-json"},
		{"too many lines", fixture.NDJSON, fill("{}\n"), 413, "too-many-events"},
		{"blank lines and a bad end", fixture.NDJSON, fill(" \t\r\n") + "x\n", 400, "invalid-json"},
		{"bad lines", fixture.NDJSON, strings.Repeat("{\n", 10_000), 400, "invalid-json"},
		{"good events and a bad end", fixture.NDJSON, strings.Repeat(good+"\n", 9_999) + "{}\n", 400, "invalid-event"},
		{"not UTF-8 at the end", fixture.NDJSON, `"` + fill("é") + "\xff\"\n", 400, "invalid-json"},
	} {
		begin := time.Now()
		r := f.PostBody(t, c.contentType, c.body)
		took := time.Since(begin)
		if r.Status != c.status || !strings.Contains(string(r.Body), `"`+c.code+`"`) {
			t.Errorf("%s: %d %.200q, want %d %s", c.name, r.Status, r.Body, c.status, c.code)
		}
		if took > refusalTime {
			t.Errorf("%s: refused after %v", c.name, took)
		}
	}
	w := f.Socket(t, "")
	for name, message := range map[string]string{
		"limit-exceeded, entries of from": `{"type":"subscribe","id":1,"from":[` + fill(`{"session":"a"},`) + `{"session":"a"}]}`,
		"limit-exceeded, a long filter":   `{"type":"subscribe","id":1,"filter":{"id":[` + fill(`"a",`) + `"a"]}}`,
		"invalid-filter, a long id":       `{"type":"subscribe","id":"` + fill("i") + `"}`,
		"invalid-filter, an id of digits": `{"type":"subscribe","id":1e` + fill("9") + `}`,
		"invalid-event, repeated names":   open + fill(`,"x":1`) + "}",
		"bad-json, brackets":              fill("["),
	} {
		begin := time.Now()
		w.Say(message)
		code, _, _ := strings.Cut(name, ",")
		w.Refused(code)
		if took := time.Since(begin); took > refusalTime {
			t.Errorf("%s: refused after %v", name, took)
		}
	}
	for name, q := range map[string]string{
		"from":   "from=[" + strings.Repeat(`[],`, 30_000) + "[]]",
		"filter": `filter={"id":[` + strings.Repeat(`1.5,`, 25_000) + `1]}`,
	} {
		begin := time.Now()
		if r := f.Get(t, "/stream?"+q); r.Status != 400 {
			t.Errorf("%s: %d", name, r.Status)
		}
		if took := time.Since(begin); took > refusalTime {
			t.Errorf("%s: refused after %v", name, took)
		}
	}
	fixture.WantTexts(t, "held", f.Held(t), nil)
}

// TestAccessLog: a line for each request has its path and never its query,
// in whatever form the target comes, nor a header. Covers R15 and W33.
func TestAccessLog(t *testing.T) {
	t.Parallel()
	f := fixture.StartWithToken(t, map[string]string{"SLUICE_ACCESS_LOG": "on"})
	q := "access_token=" + fixture.Token
	body := relaytest.Event{Session: "s"}.JSON()
	for _, c := range []struct{ request, line string }{
		{f.Request("GET", "/connections?"+q), "method=GET path=/connections status=200"},
		{f.Request("GET", "/connections?x="+fixture.Token), "method=GET path=/connections status=401"},
		{f.Request("GET", "/nope?a=b?"+q), "method=GET path=/nope status=401"},
		{f.Request("GET", "http://relay/healthz?"+q), "method=GET path=/healthz status=200"},
		{f.Request("GET", "/stream?live=0&"+q), "method=GET path=/stream status=200"},
		{f.Request("POST", "/events?"+q, "AEP-Version: 0.1", "Content-Type: "+fixture.JSON, fmt.Sprintf("Content-Length: %d", len(body))) + body, "method=POST path=/events status=202"},
		{f.Request("OPTIONS", "/stream", f.Auth()...), "method=OPTIONS path=/stream status=204"},
		{relaytest.HandshakeRequest(f.Addr, "/socket?"+q, relaytest.WSOptions{}), "method=GET path=/socket status=101"},
		{f.Request("GET", "/socket?"+q, "Upgrade: websocket", "Connection: Upgrade", "Sec-WebSocket-Key: "+fixture.Token), "method=GET path=/socket status=400"},
		{f.Request("GET", "/events?"+q+" x"), ""}, // no HTTP
	} {
		seen := len(f.Log.String())
		if _, err := relaytest.Do(f.Addr, "GET", c.request, poll.Patience); err != nil {
			t.Errorf("%.60q: %v", c.request, err)
		}
		// The line is written behind the answer.
		if !poll.Within(poll.Patience, func() bool {
			return c.line == "" || strings.Contains(f.Log.String()[seen:], "msg=request "+c.line+" ")
		}) {
			t.Fatalf("%.60q: logged %q, want %s", c.request, f.Log.String()[seen:], c.line)
		}
	}
	if text := f.Log.String(); strings.Contains(text, "?") || strings.Contains(text, "access_token") {
		t.Errorf("a raw target is logged:\n%s", text)
	}
}

// TestSecondSignalSkipsTheDrainWindow: the second signal skips what is left of the
// drain window, and changes nothing else: who was not told is told now, and the end
// is orderly.
// Covers R460.
func TestSecondSignalSkipsTheDrainWindow(t *testing.T) {
	t.Parallel()
	f := fixture.Start(t, map[string]string{"SLUICE_DRAIN": "10m", "SLUICE_LOOPS": "1"})
	w := f.Socket(t, "")
	w.Subscribe(`{"type":"subscribe","id":"q"}`)
	var streams []*fixture.Stream
	for range 300 { // of one loop, 20 are told in a second
		streams = append(streams, f.Stream(t, "", relaytest.StreamOptions{}))
	}
	done := f.Stopping(t)
	e := relaytest.Event{Session: "s"}.JSON()
	w.Say(e) // who was not told yet is served on
	if got := w.Text(); got != e {
		t.Errorf("during the drain window: %s", got)
	}
	f.Server.Hurry()
	f.Server.Hurry()
	for _, s := range streams {
		b := s.Block()
		if b.Data == e {
			b = s.Block()
		}
		if b.Raw != ": shutting-down" {
			t.Errorf("stream: %q, want : shutting-down", b.Raw)
		}
		s.Ended()
		_ = s.Close()
	}
	w.Frame("closing")
	w.Closes(1001)
	fixture.Drained(t, done)
}

// TestDrainIsSpread: with a drain window few streams, too, are told evenly
// over it: neither all at once nor all at its end.
func TestDrainIsSpread(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("drains for 3 s")
	}
	const count, window = 6, 3 * time.Second
	f := fixture.Start(t, map[string]string{"SLUICE_DRAIN": window.String(), "SLUICE_LOOPS": "1"})
	var streams []*fixture.Stream
	for range count {
		streams = append(streams, f.Stream(t, "", relaytest.StreamOptions{}))
	}
	begin := time.Now()
	stopped := f.Stopping(t)
	ends := make(chan time.Duration, count)
	for _, s := range streams {
		go func() {
			for {
				if _, err := s.Next(poll.Patience); err != nil {
					ends <- time.Since(begin)
					_ = s.Close()
					return
				}
			}
		}()
	}
	var at []time.Duration
	for range count {
		at = append(at, <-ends)
	}
	slices.Sort(at)
	if at[0] > window || at[count/2] < window/6 || at[count-1] < window/2 {
		t.Errorf("streams ended after %v of a window of %v", at, window)
	}
	if err := <-stopped; err != nil {
		t.Error(err)
	}
}
