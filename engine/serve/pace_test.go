package serve

import (
	"strings"
	"testing"
	"time"
)

// newHerd opens n connections and requests paced streams, but runs no turn.
func newHerd(t *testing.T, n int) (r *rig, herd []*sock) {
	a := &app{}
	r = newRig(t, handlerFunc(func(x *Exchange) {
		if string(x.Head.Path) == "/now" {
			a.Serve(x)
			return
		}
		x.Pace(a)
	}))
	for range n {
		herd = append(herd, r.dial())
	}
	for _, s := range herd[2:] { // two connections are left for other requests
		s.deliver([]byte(get("/stream")))
	}
	return r, herd
}

func wantGreeted(t *testing.T, herd []*sock, first int) {
	t.Helper()
	for i, s := range herd {
		if got := strings.HasPrefix(s.text(), "HTTP/1.1 200"); got != (i < first) {
			t.Fatalf("consumer %d got %q, want the first %d greeted", i, s.text(), first)
		}
	}
}

func TestOtherRequestsPassAHerd(t *testing.T) {
	r, socks := newHerd(t, 4*openingsPerTurn)
	health, publisher, herd := socks[0], socks[1], socks[2:]
	health.deliver([]byte(get("/now?1")))
	health.wantAnswers("OK /now?1|")
	publisher.deliver([]byte(post("/echo", "body")))
	publisher.wantAnswers("OK body|")
	wantGreeted(t, herd, openingsPerTurn)
	<-r.wakeups
	r.loop.Turn()
	wantGreeted(t, herd, 2*openingsPerTurn)
	r.run()
	wantGreeted(t, herd, len(herd))
}

// R3151
func TestAParkedPublisherPassesAParkedHerd(t *testing.T) {
	a, bodies := &app{}, NewBudget(1<<10)
	var waiting []func()
	r := newRig(t, handlerFunc(func(x *Exchange) { waiting = append(waiting, x.ParkAndPace(a, bodies)) }))
	herd := make([]*sock, 4*openingsPerTurn)
	for i := range herd {
		herd[i] = r.dial()
		herd[i].deliver([]byte(get("/stream")))
	}
	publisher := r.dial()
	publisher.deliver([]byte(post("/echo", "body")))
	for _, resume := range waiting {
		resume()
	}
	<-r.wakeups
	r.loop.Turn()
	publisher.wantAnswers("OK body|")
	wantGreeted(t, herd, openingsPerTurn)
	r.run()
	wantGreeted(t, herd, len(herd))
}

func TestHerdSkipsClosedConnections(t *testing.T) {
	_, socks := newHerd(t, 2*openingsPerTurn)
	gone, last := socks[len(socks)-2], socks[len(socks)-1]
	gone.hangUp()
	wantGreeted(t, []*sock{last, gone}, 1)
}

func TestFullHerdQueueServesAtOnce(t *testing.T) {
	o := openings{queue: make([]opening, maxOpenings)}
	if o.mustWait(0) {
		t.Error("the queue grows past its bound")
	}
}

type behindAcceptor struct{}

func (behindAcceptor) AcceptIsBehind() bool { return true }

func TestHerdSlowsWhileAcceptingIsBehind(t *testing.T) {
	r, socks := newHerd(t, 3*openingsPerTurn)
	herd := socks[2:]
	r.worker.openings.acceptor = behindAcceptor{}
	r.run()
	wantGreeted(t, herd, 2*openingsPerTurn)
	r.pass(time.Second)
	wantGreeted(t, herd, len(herd))
}
