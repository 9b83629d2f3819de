package store_test

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
)

// eventMark begins the id of a publisher's event.
const eventMark = "#"

// floodRate is far more than a world can deliver.
const floodRate = 10 * liveRate

// load describes what a publisher offers.
type load struct {
	token      string
	rate       float64 // bytes a second
	eventBytes int     // 4,000 if it is 0
	perRequest int     // events in each request; 0 for a socket
	eventType  string
	isExport   bool // it sends spans instead of events
	reconnects bool // it opens a socket for each event, once the last one has arrived
}

// publisher offers events at a steady rate, and records how long they take to reach the witness.
// Over HTTP, it waits for each answer.
type publisher struct {
	load
	*link
	session string
	began   time.Duration
	limit   int // of the events that it offers

	sent, arrived int
	answers       []string // status lines
	requests      int
	movedAt       time.Duration // when an event arrived, or was sent with none before it
	// mostLate is the longest time from when an event was due until it arrived. longestWait is the
	// longest time in which it had sent events, and none arrived.
	mostLate, longestWait time.Duration
}

// publish starts so many equal publishers.
func (w *world) publish(count int, l load) (added []*publisher) {
	if l.eventBytes == 0 {
		l.eventBytes = 4000
	}
	if l.eventType == "" {
		l.eventType = "x.test.note.added"
	}
	for range count {
		p := &publisher{load: l, session: strconv.Itoa(len(w.senders)), limit: math.MaxInt}
		p.began = w.now() + time.Duration(w.rand.IntN(100))*time.Millisecond
		p.connect(w)
		w.senders = append(w.senders, p)
		added = append(added, p)
	}
	return added
}

func (p *publisher) connect(w *world) {
	p.link = w.dial(w.anyLoop(), p.noteAnswer)
	if p.perRequest == 0 {
		p.OnData([]byte(relaytest.HandshakeRequest("x", "/socket?access_token="+p.token, relaytest.WSOptions{})))
		p.OnData([]byte(aeptest.ClientFrame(relaytest.OpText, aeptest.HelloText)))
	}
}

// dueAt returns when an event can be sent. The events of a request are due together.
func (p *publisher) dueAt(seq int) time.Duration {
	seq -= seq % max(p.perRequest, 1)
	return p.began + time.Duration(float64(seq*p.eventBytes)/p.load.rate*1e9)
}

func (p *publisher) isDue() bool {
	return p.sent < p.limit && !p.Gone() && !p.isPaused && p.dueAt(p.sent) <= p.w.now()
}

// act sends what is due, as far as the relay reads it in one poll.
func (p *publisher) act() {
	if p.perRequest > 0 {
		if p.requests == len(p.answers) && p.isDue() {
			p.post()
		}
		return
	}
	if p.reconnects {
		if p.isDone() && p.isDue() {
			p.Reset()
			p.connect(p.w)
			p.OnData([]byte(aeptest.ClientFrame(relaytest.OpText, p.next())))
		}
		return
	}
	for n := 0; n < 1<<20 && p.isDue(); n += p.eventBytes {
		p.OnData([]byte(aeptest.ClientFrame(relaytest.OpText, p.next())))
	}
}

func (p *publisher) next() string {
	if p.sent == p.arrived {
		p.movedAt = p.w.now()
	}
	p.sent++
	if p.isExport {
		return relaytest.ChatSpan("export", p.sent)
	}
	head := fmt.Sprintf(`{"aep":"0.1","id":"%s%s.%d.","type":%q,"time":"t","source":"x","agent":"a","session":"%[2]s","seq":%[3]d,`+
		`"severity":"notice","capture":"full","data":{"pad":"`, eventMark, p.session, p.sent, p.eventType)
	return head + strings.Repeat("x", p.eventBytes-len(head)-3) + `"}}`
}

func (p *publisher) post() {
	var events []string
	for range p.perRequest {
		events = append(events, p.next())
	}
	p.requests++
	const head = "POST %s HTTP/1.1\r\nHost: x\r\nAEP-Version: 0.1\r\nAuthorization: Bearer %s\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n%s"
	if p.isExport {
		body := relaytest.Traces(events...)
		p.OnData(fmt.Appendf(nil, head, "/v1/traces", p.token, "application/json", len(body), body))
	} else {
		body := relaytest.NDJSON(events...)
		p.OnData(fmt.Appendf(nil, head, "/events", p.token, "application/x-ndjson", len(body), body))
	}
}

func (p *publisher) noteAnswer(text []byte) {
	if p.perRequest == 0 || !bytes.HasPrefix(text, []byte("HTTP/1.1 ")) {
		return
	}
	status, _, _ := strings.Cut(string(text), "\r")
	p.answers = append(p.answers, status)
	for p.isExport && !p.isDone() { // its events have no mark
		p.noteArrival(p.arrived + 1)
	}
}

// noteArrivals passes the whole lines of a witness's stream to their publishers, and returns the rest.
func (w *world) noteArrivals(text []byte) (rest []byte) {
	end := bytes.LastIndexByte(text, '\n') + 1
	for line := range bytes.Lines(text[:end]) {
		if _, id, found := bytes.Cut(line, []byte(eventMark)); found && w.senders != nil {
			parts := bytes.SplitN(id, []byte("."), 3)
			sender, _ := strconv.Atoi(string(parts[0]))
			seq, _ := strconv.Atoi(string(parts[1]))
			w.senders[sender].noteArrival(seq)
		}
	}
	return text[:copy(text, text[end:])]
}

func (p *publisher) noteArrival(seq int) {
	if seq != p.arrived+1 {
		p.w.t.Fatalf("event %d of %+v follows %d", seq, p.load, p.arrived)
	}
	now := p.w.now()
	p.mostLate = max(p.mostLate, now-p.dueAt(p.arrived))
	p.longestWait = max(p.longestWait, now-p.movedAt)
	p.movedAt = now
	p.arrived++
}

// isDone reports whether all that it has sent has arrived.
func (p *publisher) isDone() bool { return p.arrived == p.sent }
