package contract

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

const (
	modelBuffer = 8 // events per session
	modelSteps  = 150
)

// fanOutModel holds each session's acknowledged events, indexed by seq.
type fanOutModel map[string][]modelEvent

type modelEvent struct {
	text  string
	order int // among all sessions
}

// earliest returns the lowest seq that every node still buffers.
func (m fanOutModel) earliest(session string) int { return max(0, len(m[session])-modelBuffer) }

// delivery is an event, or a gap marker if text is empty.
type delivery struct {
	session string
	seq     int
	text    string
}

// modelReader is a subscriber that checks what it reads against the model.
type modelReader struct {
	t     *testing.T
	model fanOutModel
	kind  string         // how it resumes: "id", "from" or "socket"
	next  map[string]int // the seq that it needs of each selected session
	last  delivery

	// Of the current connection.
	node        int
	conn        io.Closer // nil while it is away
	receive     func() delivery
	orderedFrom int  // events from this order on must come in the log's order
	order       int  // of the latest such event
	mayRepeat   bool // its last event is not held (R276)
}

func (r *modelReader) leave() {
	if r.conn != nil {
		_ = r.conn.Close()
		r.conn = nil
	}
}

func (r *modelReader) join(f *fixture.Relay, published int) {
	var names, positions []string
	for name, seq := range r.next {
		names = append(names, relaytest.Quote(name))
		positions = append(positions, fmt.Sprintf(`{"session":%q,"seq":%d}`, name, seq-1))
	}
	filter, from := `{"session":[`+strings.Join(names, ",")+`]}`, "["+strings.Join(positions, ",")+"]"
	r.orderedFrom, r.order = published, -1
	switch r.kind {
	case "socket":
		w := f.Socket(r.t, "")
		w.Subscribe(fmt.Sprintf(`{"type":"subscribe","id":"m","filter":%s,"from":%s}`, filter, from))
		r.conn, r.receive = w, func() delivery { return r.parse(w.Text()) }
	case "from":
		r.follow(f.Stream(r.t, query("filter", filter, "from", from), relaytest.StreamOptions{}))
	case "id":
		r.orderedFrom, r.mayRepeat = 0, r.last.seq < r.model.earliest(r.last.session)
		id := fmt.Sprintf("%s:0:%d", r.last.session, r.last.seq)
		agent := []string{"User-Agent: id"} // or the relay takes it for the "from" reader (R276)
		r.follow(f.Stream(r.t, query("filter", filter), relaytest.StreamOptions{LastEventID: id, Headers: agent}))
	}
}

func (r *modelReader) follow(s *fixture.Stream) {
	r.conn, r.receive = s, func() (d delivery) {
		b := s.Block()
		if b.IsEvent() {
			return r.parse(b.Data)
		}
		_, err := fmt.Sscanf(b.Raw, ": replay-exhausted %s 0:%d", &d.session, &d.seq)
		fixture.NoError(r.t, err)
		return d
	}
}

func (r *modelReader) parse(text string) delivery {
	var m struct {
		Session  string
		Seq      int
		Earliest *struct{ Seq int }
	}
	fixture.NoError(r.t, json.Unmarshal([]byte(text), &m))
	if m.Earliest != nil {
		return delivery{m.Session, m.Earliest.Seq, ""}
	}
	return delivery{m.Session, m.Seq, text}
}

func (r *modelReader) undelivered() (events int) {
	for name, seq := range r.next {
		events += len(r.model[name]) - seq
	}
	return events
}

// readUntil reads until at most lag events are undelivered.
func (r *modelReader) readUntil(lag int) {
	for r.undelivered() > lag {
		d := r.receive()
		if fault := r.check(d); fault != "" {
			r.t.Fatalf("the %s reader on node %d needs %v and got %s: %+v", r.kind, r.node, r.next, fault, d)
		}
	}
}

func (r *modelReader) check(d delivery) (fault string) {
	next, selected := r.next[d.session]
	switch {
	case !selected:
		return "something that it did not select"
	case d.text == "" && d.seq > r.model.earliest(d.session):
		return "a false gap"
	case d.text == "":
		r.next[d.session] = max(next, d.seq)
		return ""
	case d.seq > next:
		return "a silent gap"
	case d.seq < next && r.mayRepeat:
		return ""
	case d.seq < next:
		return "a repeat"
	}
	want := r.model[d.session][d.seq]
	if d.text != want.text || want.order < r.order {
		return "a changed or reordered event"
	}
	if want.order >= r.orderedFrom {
		r.order = want.order
	}
	r.next[d.session], r.last = next+1, d
	return ""
}

// Covers R801, R803, R804 and R809.
func TestFanOutMatchesTheModelWithSQLite(t *testing.T) { checkFanOut(t, historyEnv(t)) }

// Covers R801, R803 and R804.
func TestClusterFanOutMatchesTheModel(t *testing.T) { checkFanOut(t, clusterEnv(natstest.Start(t, 1))) }

// checkFanOut publishes on two nodes and restarts them, while subscribers join,
// lag, leave and resume on either.
func checkFanOut(t *testing.T, env map[string]string) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rnd := rand.New(rand.NewPCG(seed, 0))
	env["AEP_BUFFER"] = fmt.Sprint(modelBuffer)
	nodes, model, published := []*fixture.Relay{fixture.Start(t, env), fixture.Start(t, env)}, fanOutModel{}, 0
	publish := func(sessions string) {
		var events []string
		for name := range strings.SplitSeq(sessions, "") {
			text := relaytest.Event{Session: name, Seq: uint64(len(model[name]))}.JSON()
			events, model[name] = append(events, text), append(model[name], modelEvent{text, published})
			published++
		}
		nodes[rnd.IntN(len(nodes))].Post(t, events...)
	}
	read := func(r *modelReader, lag int) {
		if r.conn == nil {
			r.node = rnd.IntN(len(nodes))
			r.join(nodes[r.node], published)
		}
		r.readUntil(lag)
	}
	publish("cba") // every reader begins after these
	var readers []*modelReader
	for _, kind := range []string{"id", "from", "socket"} {
		for _, next := range []map[string]int{{"a": 1}, {"a": 1, "b": 1, "c": 1}} {
			readers = append(readers, &modelReader{t: t, model: model, kind: kind, next: next, last: delivery{session: "a"}})
		}
	}
	for step := 1; step <= modelSteps; step++ {
		publish("abacabc"[rnd.IntN(5):][:1+rnd.IntN(3)])
		readers[rnd.IntN(len(readers))].leave()
		read(readers[rnd.IntN(len(readers))], rnd.IntN(4))
		if node := rnd.IntN(len(nodes)); step%40 == 0 {
			for _, r := range readers {
				if r.node == node {
					r.leave()
				}
			}
			fixture.NoError(t, nodes[node].Shutdown())
			nodes[node] = fixture.Start(t, env)
		}
	}
	for _, r := range readers {
		read(r, 0)
		r.leave()
	}
}
