package limit

import (
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const simStep = 10 * time.Millisecond

// sim runs senders against one rate, on a simulated clock.
type sim struct {
	turns   Turns
	buckets Named
	rate    float64
	now     time.Duration
	senders []*sender
	ids     int
}

// sender always has another message. It is a socket, or sends one request at a time.
type sender struct {
	size     int
	isSocket bool
	noise    int // if above 0, it sends so many new requests in each step, and repeats none
	patience int // if above 0, it drops a request after so many refusals

	id, refusals      int
	next, since       time.Duration
	passed            int // events
	mostRefusals      int
	longestFinishedIn time.Duration
}

func (s *sim) admit(m Message, n int) time.Duration {
	now := after(s.now)
	_, wait := s.turns.Admit("blue", m, []Charge{s.buckets.Events("blue", "", n, s.rate, now)}, now)
	return wait
}

func (s *sim) newID() int {
	s.ids++
	return s.ids
}

func (s *sim) run(d time.Duration) {
	for end := s.now + d; s.now < end; s.now += simStep {
		for _, c := range s.senders {
			for range c.noise {
				if s.admit(Message{Source: "flood", ID: strconv.Itoa(s.newID())}, c.size) == 0 {
					c.passed += c.size
				}
			}
			for c.noise == 0 && c.next <= s.now {
				s.try(c)
			}
		}
	}
}

func (s *sim) try(c *sender) {
	if c.id == 0 {
		c.id, c.refusals, c.since = s.newID(), 0, s.now
	}
	m := Message{Source: "s", ID: strconv.Itoa(c.id)}
	if c.isSocket {
		m.Socket = c
	}
	wait := s.admit(m, c.size)
	switch {
	case wait == 0:
		c.passed += c.size
		c.longestFinishedIn = max(c.longestFinishedIn, s.now-c.since)
		c.id = 0
	case c.isSocket:
		c.next = s.now + 100*time.Millisecond
	default:
		c.next = s.now + (wait + time.Second - 1).Truncate(time.Second)
		c.refusals++
		c.mostRefusals = max(c.mostRefusals, c.refusals)
		if c.refusals == c.patience {
			c.id, c.next = 0, s.now+simStep
		}
	}
}

// longestWait includes the wait of a message that has not passed yet.
func (s *sim) longestWait(c *sender) time.Duration { return max(c.longestFinishedIn, s.now-c.since) }

// wantRateUsed checks that the senders together got the rate, and borrowed at most so much.
func (s *sim) wantRateUsed(t *testing.T, borrowed int) {
	t.Helper()
	passed := 0
	for _, c := range s.senders {
		passed += c.passed
	}
	due := s.rate * s.now.Seconds()
	if float64(passed) < 0.9*due || float64(passed) > due+2*s.rate+float64(borrowed) {
		t.Errorf("%d events have passed, want about %.0f", passed, due)
	}
}

func many(n int, c sender) (list []*sender) {
	for range n {
		list = append(list, new(c))
	}
	return list
}

// Covers R3950 and R3952.
func TestARequestPassesWhateverTheOthersSend(t *testing.T) {
	for name, others := range map[string][]*sender{
		"a socket":        many(1, sender{size: 1, isSocket: true}),
		"300 sockets":     many(300, sender{size: 1, isSocket: true}),
		"noisy":           many(1, sender{size: 1, noise: 5}),
		"noisy and large": many(1, sender{size: 150, noise: 1}),
		"other requests":  many(5, sender{size: 10}),
	} {
		for _, size := range []int{1, 20, 500} {
			t.Run(name+"/"+strconv.Itoa(size), func(t *testing.T) {
				s, c := &sim{rate: 50}, &sender{size: size}
				for _, other := range others {
					s.senders = append(s.senders, new(*other))
				}
				s.senders = append(s.senders, c) // it always asks last
				s.run(time.Minute)
				bound := 5*time.Second + 2*time.Duration(size)*time.Second/50
				if got := s.longestWait(c); got > bound || c.mostRefusals > 2 {
					t.Errorf("a request took %v and %d refusals, want at most %v and 2", got, c.mostRefusals, bound)
				}
				s.wantRateUsed(t, size+250)
			})
		}
	}
}

// Covers R3951 and R3952.
func TestASocketGetsItsShareWhateverTheOthersSend(t *testing.T) {
	for name, others := range map[string][]*sender{
		"a socket":        many(1, sender{size: 1, isSocket: true}),
		"noisy":           many(1, sender{size: 1, noise: 5}),
		"noisy and large": many(1, sender{size: 1000, noise: 1}),
		"small requests":  many(50, sender{size: 5}),
		"large requests":  many(3, sender{size: 1000}),
	} {
		t.Run(name, func(t *testing.T) {
			c := &sender{size: 1, isSocket: true}
			s := &sim{rate: 200, senders: append(others, c)}
			s.run(2 * time.Minute)
			if share := float64(c.passed) / (200 * 120); share < 0.2 || s.longestWait(c) > 16*time.Second {
				t.Errorf("the socket got %.2f of the rate, and waited %v", share, s.longestWait(c))
			}
			s.wantRateUsed(t, 2*others[0].size+50)
		})
	}
}

// Covers R3950.
func TestTurnsThatNobodyTakesDoNotPileUp(t *testing.T) {
	s := &sim{rate: 50, senders: append(many(1, sender{size: 1, isSocket: true}), many(20, sender{size: 20, patience: 2})...)}
	s.run(5 * time.Minute)
	c := &sender{size: 20}
	s.senders = append(s.senders, c)
	s.run(2 * time.Minute)
	if got := s.longestWait(c); got > 30*time.Second {
		t.Errorf("a request took %v", got)
	}
	s.wantRateUsed(t, 100)
}

// Covers R3952.
func TestASmallTurnAdmitsNoLargeRequest(t *testing.T) {
	s := &sim{rate: 10}
	m := Message{ID: "grows"}
	s.admit(Message{ID: "first"}, 20)
	s.admit(m, 1)
	s.now += time.Second
	s.admit(Message{ID: "large"}, 10)
	s.admit(Message{ID: "urgent", Urgent: true}, 10)
	s.now += s.admit(m, 1) // its turn
	s.admit(Message{ID: "urgent", Urgent: true}, 6)
	if s.admit(m, 1000) == 0 {
		t.Error("1,000 events passed in the turn of one")
	}
}

// Covers R3953.
func TestANoisySenderPushesOutItsOwnTickets(t *testing.T) {
	s, c := &sim{rate: 50}, &sender{size: 20}
	s.senders = []*sender{{size: 1, noise: 100}, c}
	s.run(5 * time.Second)
	if c.passed < 40 || c.mostRefusals > 2 {
		t.Errorf("%d events passed, after up to %d refusals", c.passed, c.mostRefusals)
	}
	tickets := func() (n int) {
		for i := range s.turns.rooms {
			n += len(s.turns.rooms[i].tickets[request])
		}
		return n
	}
	if n := tickets(); n != roomTickets {
		t.Errorf("LIMIT-6: %d tickets, want %d", n, roomTickets)
	}
	s.now += time.Hour
	if s.admit(Message{}, 1) != 0 || tickets() != 0 {
		t.Errorf("%d tickets an hour later", tickets())
	}
}

// Covers R3954.
func TestAChangedRateNeverLengthensADebt(t *testing.T) {
	s := &sim{rate: 10}
	want := func(rate float64, wait time.Duration) {
		t.Helper()
		s.rate = rate
		// A batch above the burst waits for the whole debt.
		if got := s.admit(Message{ID: strconv.Itoa(s.newID())}, 1e6); (got - wait).Abs() > time.Millisecond {
			t.Errorf("at %v a second: wait %v, want %v", rate, got, wait)
		}
	}
	s.admit(Message{}, 4000)
	want(10, 400*time.Second)
	want(100, 40*time.Second)
	want(1, 40*time.Second)
	want(100, 40*time.Second) // lowering and raising again gains nothing
	s.now += time.Second
	want(5000, 0)
}

// Covers R3954.
func TestARaisedRateBringsTurnsForward(t *testing.T) {
	s, c := &sim{rate: 1}, &sender{size: 1, isSocket: true}
	s.senders = []*sender{{size: 1000}, {size: 1000}, c}
	s.run(1001 * time.Second)
	s.rate = 1000
	s.senders = []*sender{{size: 1, noise: 20}, c}
	before := c.passed
	s.run(5 * time.Second)
	if got := c.passed - before; got < 500 {
		t.Errorf("the socket has sent %d events since", got)
	}
}

// Covers R3955.
func TestUrgentMessagesPassADebtAndAddToIt(t *testing.T) {
	s := &sim{rate: 10}
	s.admit(Message{}, 4000)
	urgent := func() (n int) {
		for s.admit(Message{ID: "question", Urgent: true}, 1) == 0 {
			n++
		}
		return n
	}
	if n := urgent(); n != urgentEvents {
		t.Errorf("%d passed at once, want %d", n, urgentEvents)
	}
	s.now += 5 * time.Second
	if n := urgent(); n != 5 {
		t.Errorf("%d passed after 5 s, want 5", n)
	}
	if got, want := s.admit(Message{ID: "export"}, 20), 397100*time.Millisecond; got != want {
		t.Errorf("the debt is %v, want %v", got, want)
	}
}

func TestAdmitDoesNotAllocate(t *testing.T) {
	s := &sim{rate: 1e6}
	if n := testing.AllocsPerRun(100, func() { s.admit(Message{Socket: s}, 1) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestConcurrentSendersGetOneBurst(t *testing.T) {
	s := &sim{rate: 500}
	var granted atomic.Int64
	var wg sync.WaitGroup
	for g := range 8 {
		wg.Go(func() {
			for i := range 500 {
				if s.admit(Message{Source: strconv.Itoa(g), ID: strconv.Itoa(i)}, 1) == 0 {
					granted.Add(1)
				}
			}
		})
	}
	wg.Wait()
	if got := granted.Load(); got != 1000 {
		t.Errorf("granted %d, want 1000", got)
	}
}
