package clients

import (
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	typeDelta   = "x.sluice.message.delta"
	typeReplied = "x.sluice.message.replied"
)

// textData is the data of a piece or of a whole text.
type textData struct {
	Text                 string
	Chars, Index, Pieces int
	Aborted, Incomplete  bool
}

// reply is what Replies returns.
type reply struct {
	ID, Session, Run, Text, Added string
	Done, Aborted, Gap            bool
}

// openReply begins a reply of the run r, whose text waits until something else sends it.
func (d *driver) openReply(session, id string, pieces ...string) {
	d.t.Helper()
	d.do("reply", object{"session": session, "id": id, "join": neverMillis, "attributes": object{"run": "r"}})
	d.write(id, pieces...)
}

func (d *driver) write(id string, pieces ...string) {
	d.t.Helper()
	d.do("write", object{"id": id, "pieces": pieces})
}

// assemble returns what a new Replies makes of events. The zero event stands for a gap.
func (d *driver) assemble(events ...event) []reply {
	d.t.Helper()
	items := make([]object, len(events))
	for i, e := range events {
		items[i] = object{"event": e}
		if e.Type == "" {
			items[i] = object{"gap": "trimmed"}
		}
	}
	return decode[[]reply](d.t, d.do("replies", object{"items": items}))
}

// wantText waits for a session's events and checks them. A piece is written as its text,
// a whole text as =TEXT, an aborted one as !TEXT, and another event as its type.
func (m *team) wantText(session, want string) (events []event) {
	m.t.Helper()
	poll.Until(m.t, want, func() bool {
		events = m.stored(session)
		return len(events) >= len(strings.Fields(want))
	})
	var got []string
	pieces := map[string]int{}
	for _, e := range events {
		if e.Type != typeDelta && e.Type != typeReplied {
			got = append(got, e.Type)
			continue
		}
		data := decode[textData](m.t, e.Data)
		isRight := data.Pieces == pieces[e.Subject] && !data.Incomplete && e.Severity != "debug"
		switch {
		case e.Type == typeDelta:
			isRight = data.Index == pieces[e.Subject] && data.Chars == utf8.RuneCountInString(data.Text) && e.Severity == "debug"
			pieces[e.Subject]++
			got = append(got, data.Text)
		case data.Aborted:
			got = append(got, "!"+data.Text)
		default:
			got = append(got, "="+data.Text)
		}
		if !isRight || e.Capture != "full" || e.Subject == "" {
			m.t.Errorf("a wrong event: %s", e.text)
		}
	}
	if strings.Join(got, " ") != want {
		m.t.Fatalf("session %s has %v, want %s", session, got, want)
	}
	return events
}

// R3402, R3403, R3404
func TestAReplyIsStreamedAndPutTogether(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", nil)
		checkOrderOfText(team, alice)
		checkReading(team, alice)
		checkLongText(team, alice, "euros", strings.Repeat("€", 100_000))
		checkLongText(team, alice, "escapes", strings.Repeat("\x01", 180_000))
		checkAborts(team, alice)

		// A pipe waits for room.
		alice.do("connect", object{"max_pending": 2000})
		pieces := strings.Split("abcdefghijklmnopqrstuvwxyz", "")
		id := decode[string](t, alice.do("reply", object{"session": "narrow", "join": 0}))
		alice.do("pipe", object{"id": id, "pieces": pieces})
		team.wantText("narrow", strings.Join(pieces, " ")+" ="+strings.Join(pieces, ""))
	})
}

// R3450, R3451
func TestTheLimitsOfAReply(t *testing.T) {
	forEachClient(t, func(t *testing.T, team *team) {
		team.start()
		alice := team.join("alice", object{"max_pending": 2000})
		long := strings.Repeat("a", 5000)
		alice.openReply("s", "m", long)
		alice.begin("reply", object{"session": "s", "id": "m"}).fails("usage")
		alice.do("end", object{"id": "m"})
		team.wantText("s", long+" ="+long)

		alice.begin("reply", object{"session": "s", "attributes": object{"note": strings.Repeat("a", 33<<10)}}).fails("usage")
		alice.do("session", object{"session": "s", "as": "old"})
		alice.do("release", object{"handle": "old"})
		alice.begin("reply", object{"handle": "old"}).fails("usage")
	})
}

func checkOrderOfText(team *team, alice *driver) {
	alice.openReply("s", "m", "", "a", "b", "😀")
	team.wantText("s", "a")
	alice.emit("s", "progress.status")
	alice.write("m", "c")
	alice.do("send", object{"event": finished("s", "tool.requested")})
	alice.write("m", "d")
	team.dial(machine.people["alice"].Token, "s").command(relaytest.Event{Type: "control.cancel", Session: "s"})
	alice.write("m", "e")
	team.ask(alice, "s", nil)
	alice.write("m", "f")
	alice.openReply("s", "second", "X")
	alice.write("m", "g")
	alice.do("flush", nil)
	alice.write("m", "h")
	alice.do("end", object{"id": "m"})
	alice.do("end", object{"id": "m", "aborted": true})
	alice.begin("write", object{"id": "m", "pieces": []string{"i"}}).fails("usage")
	alice.do("end", object{"id": "second", "aborted": true})
	team.wantText("s", "a b😀 progress.status c tool.requested d control.rejected e attention.requested f X g h =ab😀cdefgh !X")

	alice.do("reply", object{"session": "timer", "id": "timer"})
	alice.write("timer", "a", "b")
	team.wantText("timer", "a b")
}

func checkReading(team *team, alice *driver) {
	alice.do("reply", object{"session": "read", "id": "m", "join": 0, "attributes": object{"run": "r"}})
	alice.begin("pipe", object{"id": "m", "pieces": []string{"a", "b", "c"}, "fail": "the model broke"}).fails("other")
	alice.emit("read", "progress.status")
	e := team.wantText("read", "a b c !abc progress.status")
	a, b, c, whole, other := e[0], e[1], e[2], e[3], e[4]
	f := func(events []event, want ...reply) {
		team.t.Helper()
		for i := range want {
			want[i].ID, want[i].Session, want[i].Run = "m", "read", "r"
			want[i].Aborted = want[i].Done
		}
		if got := alice.assemble(events...); !slices.Equal(got, want) {
			team.t.Errorf("got %+v, want %+v", got, want)
		}
	}
	first, gap, mended := reply{Text: "a", Added: "a"}, reply{Text: "a", Gap: true}, reply{Text: "abc", Added: "bc", Done: true}
	f([]event{a, other, b, a, b, c, whole, a, whole, {}},
		first, reply{Text: "ab", Added: "b"}, reply{Text: "abc", Added: "c"}, reply{Text: "abc", Done: true})
	f([]event{a, c, whole}, first, gap, mended)
	f([]event{a, {}, whole}, first, gap, mended)
	f([]event{b, c, whole}, reply{Gap: true}, reply{Text: "abc", Added: "abc", Done: true})
}

func checkLongText(team *team, alice *driver, name, text string) {
	t := team.t
	alice.openReply(name, name, text[:len(text)/2], text[len(text)/2:])
	alice.do("end", object{"id": name})
	alice.do("flush", nil)
	team.await(name, typeReplied)
	events := team.stored(name)
	whole := decode[textData](t, events[len(events)-1].Data)
	if !whole.Incomplete || whole.Text == "" || len(whole.Text) > 256<<10 || !strings.HasPrefix(text, whole.Text) {
		t.Errorf("%s: the whole text has %d bytes, and incomplete is %v", name, len(whole.Text), whole.Incomplete)
	}
	got := alice.assemble(events...)
	if last := got[len(got)-1]; last.Text != text || !last.Done || last.Gap || len(got[0].Text) > 32<<10 {
		t.Errorf("%s: the pieces give %d of %d bytes, and the first has %d", name, len(last.Text), len(text), len(got[0].Text))
	}
	if alone := alice.assemble(events[len(events)-1])[0]; alone.Text != whole.Text || !alone.Gap {
		t.Errorf("%s: the cut text alone gives %d bytes, and gap is %v", name, len(alone.Text), alone.Gap)
	}
}

// checkAborts closes the client.
func checkAborts(team *team, alice *driver) {
	for _, name := range []string{"run", "ended", "released", "closed"} {
		alice.openReply(name, name, "a", "b")
	}
	alice.do("emit", object{"session": "run", "type": "run.finished", "attributes": object{"run": "another"}})
	alice.do("emit", object{"session": "run", "type": "run.cancelled", "attributes": object{"run": "r"}})
	alice.begin("write", object{"id": "run", "pieces": []string{"c"}}).fails("cancelled")
	alice.emit("ended", "session.ended")
	alice.do("release", object{"session": "released"})
	team.wantText("run", "a b run.finished !ab run.cancelled")
	team.wantText("ended", "a b !ab session.ended")
	team.wantText("released", "a b !ab")
	alice.do("close", nil)
	team.wantText("closed", "a b !ab")
}
