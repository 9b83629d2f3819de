package serve

import (
	"strings"
	"testing"
)

// parkRig parks every request before app sees it.
type parkRig struct {
	*rig
	app     *app
	waiting []func()
}

func newParkRig(t *testing.T, limit int64) *parkRig {
	r, bodies := &parkRig{app: &app{}}, NewBudget(limit)
	r.rig = newRig(t, handlerFunc(func(x *Exchange) { r.waiting = append(r.waiting, x.Park(r.app, bodies)) }))
	t.Cleanup(func() {
		if !bodies.Take(limit) {
			t.Error("the budget was not given back")
		}
	})
	return r
}

func (r *parkRig) resumeAll() {
	for ; len(r.waiting) > 0; r.waiting = r.waiting[1:] {
		r.waiting[0]()
		r.run()
	}
}

// Covers R615.
func TestParkedRequestsKeepOrderWhereverInputIsSplit(t *testing.T) {
	input := post("/echo", "one") + post("/refuse", "unread") +
		"POST /echo HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nt\r\n2\r\nwo\r\n0\r\n\r\n" + get("/now?3")
	r := newParkRig(t, 1<<10)
	for i := 1; i < len(input); i++ {
		s, other := r.dial(), r.dial()
		s.send(input[:i])
		other.send(get("/now?overwrites-the-scratch"))
		s.wantAnswers("")
		r.resumeAll()
		s.send(input[i:])
		r.resumeAll()
		s.wantAnswers("OK one|Unauthorized|OK two|OK /now?3|")
	}
}

func TestParkedBodiesAreBounded(t *testing.T) {
	body := strings.Repeat("0123456", HeldBytes/6)
	r := newParkRig(t, int64(len(body)))
	gone, fits, over := r.dial(), r.dial(), r.dial()
	gone.send(post("/echo", body))
	gone.hangUp()
	fits.send(post("/echo", body))
	over.send(post("/echo", "x"))
	r.resumeAll()
	if !strings.HasSuffix(fits.text(), "\r\n\r\n"+body) || len(r.app.served) != 1 {
		t.Errorf("served %v, answered %.100q", r.app.served, fits.text())
	}
	if got := over.text(); !strings.Contains(got, " 503 ") || !strings.Contains(got, "Retry-After") {
		t.Errorf("over the budget: %q", got)
	}
}

func TestParkWithholdsContinue(t *testing.T) {
	r := newParkRig(t, 1<<10)
	s := r.dial()
	s.send("POST /echo HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n")
	s.wantAnswers("")
	r.resumeAll()
	s.send("hi")
	if got := s.text(); !strings.HasPrefix(got, "HTTP/1.1 100") || !strings.HasSuffix(got, "hi") {
		t.Errorf("got %q", got)
	}
}

func TestParkedUpgradeKeepsEarlyFrames(t *testing.T) {
	r := newParkRig(t, 1<<10)
	s := r.dial()
	s.send("GET /socket HTTP/1.1\r\nHost: a\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n" +
		"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n\x81\x85\x00\x00\x00\x00ear")
	r.resumeAll()
	s.send("ly")
	if log := r.app.last().log; len(log) != 1 || !strings.Contains(log[0], "early") {
		t.Errorf("the socket saw %q", log)
	}
}

func TestParkedRequestEndsAtShutdownOrPanic(t *testing.T) {
	r := newParkRig(t, 1<<10)
	r.app.extra, r.faults = map[string]func(*Exchange){"/bad": func(*Exchange) { panic("bad") }}, 1
	bad, stream := r.dial(), r.dial()
	bad.send(post("/bad", "body"))
	stream.send(get("/stream"))
	r.worker.Shutdown()
	r.resumeAll()
	bad.wantState("reset")
	if !strings.Contains(stream.text(), " 503 ") {
		t.Errorf("got %q", stream.text())
	}
}

func TestARequestCanBeParkedTwice(t *testing.T) {
	r, bodies := &parkRig{}, NewBudget(1<<10)
	parkFor := func(next Handler) Handler {
		return handlerFunc(func(x *Exchange) { r.waiting = append(r.waiting, x.Park(next, bodies)) })
	}
	r.rig = newRig(t, parkFor(parkFor(&app{})))
	s := r.dial()
	s.send(post("/echo", "one") + get("/now?2"))
	r.resumeAll()
	s.wantAnswers("OK one|OK /now?2|")
}
