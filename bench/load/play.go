//go:build linux

package load

import (
	"context"
	"fmt"
	"math"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// Categories is how many kinds of events have their own latency.
	Categories = 3

	// Groups is how many kinds of members have their own count of segments.
	Groups = 5

	// turnEvery is the least time between two polls of a Crowd. It sleeps in
	// between rather than in epoll_wait, where the server would pay for waking it
	// with every write, as it does not for a remote consumer.
	turnEvery = time.Millisecond
)

// Cue is one event of a Script.
type Cue struct {
	Source   int32
	MinBytes uint16 // its text is at least this long
	Category uint8
}

// Script is what a Crowd plays: events at an even rate. The numbers of a later
// script must be higher.
type Script struct {
	First  int // the number of Events[0]
	Events []Cue
	Rate   float64 // events per second
	Start  time.Time

	// Drain is how long after the last event its deliveries are awaited.
	Drain time.Duration
	// Linger is how long after the last event the crowd reads in any case.
	Linger time.Duration

	// With a Bound, the crowd stops publishing once the p99 of the whole script can no longer be
	// under it, and awaits only what it has published. Such a crowd must be the only process, and
	// must read every delivery instead of counting it.
	Bound time.Duration

	// Settle is how long after Start the count of Tally.Steady begins.
	Settle time.Duration
	// Gather lets a crowd that cannot keep up write several events of a source at once. It
	// would otherwise spend its turns on writes, and read ever later.
	Gather bool
	// Prompt makes the crowd wait in epoll instead of polling once a millisecond. It can then
	// time latencies below that, but the server pays for waking it.
	Prompt bool

	// Encode appends the bytes that publish an event. Its marker holds
	// Mark(number), at the same offset in every event's text.
	Encode func(dst []byte, number int) []byte

	// Ping, if not nil, appends what a source sends after each event, in a write of
	// its own. Each answer contains Pong once, and must arrive within one read.
	Ping func(dst []byte, source int32) []byte
	Pong []byte
}

// Tally is the result of a Script.
type Tally struct {
	Expected, Deliveries int64 // the difference is lost, or later than Drain
	Reads, Bytes         int64 // of consumers
	Unread               int64 // deliveries that were only counted; they have no latency
	Unanswered           int64 // pings

	GaveUp time.Duration // how long it had published when Script.Bound stopped it, or 0

	// Steady are the deliveries that arrived from Script.Settle until the script's
	// events were all due. A backlog that arrives later is not among them.
	Steady int64

	// Segments are the TCP segments with data that each group received. On loopback
	// that is one for each write of the server, unless it is tens of kilobytes long.
	Segments [Groups]int64

	// Faults, as in Outcome. An event that comes after a later one of its source
	// is no delivery.
	Repeated, Disordered, Foreign, Corrupt, ConnsLost int64

	Latency [Categories]*Histogram // each delivery, from the intended publish
	Pongs   *Histogram             // likewise

	// Lag has, for each ready socket, the length of the client's turn. It is about
	// the most that the client adds to a latency.
	Lag *Histogram
}

// NewTally returns an empty tally.
func NewTally() *Tally {
	t := &Tally{Lag: new(Histogram), Pongs: new(Histogram)}
	for i := range t.Latency {
		t.Latency[i] = new(Histogram)
	}
	return t
}

// Merge adds the tally of another process.
func (t *Tally) Merge(o *Tally) {
	t.Expected += o.Expected
	t.Deliveries += o.Deliveries
	t.Steady += o.Steady
	t.GaveUp = max(t.GaveUp, o.GaveUp)
	t.Reads += o.Reads
	t.Bytes += o.Bytes
	t.Repeated += o.Repeated
	t.Disordered += o.Disordered
	t.Foreign += o.Foreign
	t.Corrupt += o.Corrupt
	t.ConnsLost += o.ConnsLost
	t.Unread += o.Unread
	t.Unanswered += o.Unanswered
	for i, n := range o.Segments {
		t.Segments[i] += n
	}
	t.Pongs.Merge(o.Pongs)
	t.Lag.Merge(o.Lag)
	for i, h := range o.Latency {
		t.Latency[i].Merge(h)
	}
}

// Mark returns the digits of an event's marker in a Script. They look random, so
// that no server gains from rising ids.
func Mark(number int) uint32 { return uint32(number) * 0x9e3779b1 }

// Unmark undoes Mark: the factors are inverses modulo 2^32.
func Unmark(mark int64) int { return int(uint32(mark) * 0x0e8b2f51) }

// Play publishes this process's share of a script, and returns once its consumers
// have all their events and its pings are answered, a connection is lost, or
// Script.Drain is over. The error is ErrLoad, or that of the context or of
// epoll.
func (w *Crowd) Play(ctx context.Context, s Script) (*Tally, error) {
	expected, err := w.expected(&s)
	if err != nil {
		return nil, err
	}
	lock()
	defer unlock()
	t := NewTally()
	t.Expected = expected
	w.script = &s
	w.tally = t
	w.next = 0
	w.late = 0
	w.base, w.interval = now()+int64(time.Until(s.Start)), 1e9/s.Rate
	w.takeHellos()
	end := w.base + int64(float64(len(s.Events))*w.interval)
	draining := func() bool {
		return (t.Deliveries < t.Expected || t.Unanswered > 0) && t.ConnsLost == 0 && now() < end+int64(s.Drain)
	}
	lingering := func() bool { return s.Linger > 0 && now() < end+int64(s.Linger) }
	for w.next < len(s.Events) || len(w.gathered) > 0 || draining() || lingering() {
		if err := ctx.Err(); err != nil {
			return nil, fmt.Errorf("load: %w", err)
		}
		if err := w.turn(); err != nil {
			return nil, err
		}
		if s.Bound > 0 && w.next < len(s.Events) && 100*w.late > t.Expected {
			s.Events = s.Events[:w.next]
			t.Expected, _ = w.expected(&s) // the whole script has passed this check
			t.GaveUp = time.Duration(float64(w.next) * w.interval)
			end = w.base + int64(t.GaveUp)
		}
	}
	w.countSegments()
	return t, nil
}

// countSegments fills in Tally.Segments, since the end of the last script.
func (w *Crowd) countSegments() {
	var total [Groups]int64
	for i := range w.seats {
		cn := &w.client.consumers[i]
		if cn.state != stateOpen {
			continue
		}
		if info, err := unix.GetsockoptTCPInfo(int(cn.fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			total[w.seats[i].group] += int64(info.Data_segs_in)
		}
	}
	for group := range total {
		w.tally.Segments[group] = max(0, total[group]-w.segments[group])
	}
	w.segments = total
}

// expected checks a script and counts the deliveries to each consumer, and in all.
func (w *Crowd) expected(s *Script) (expected int64, err error) {
	if !(s.Rate > 0) || s.First < 0 || s.First+len(s.Events) >= math.MaxInt32 {
		return 0, fmt.Errorf("%w: %d events from %d at %v a second", ErrLoad, len(s.Events), s.First, s.Rate)
	}
	below := make([][Categories]int64, len(w.outboxes)+1) // events of lower sources
	for _, e := range s.Events {
		if uint(e.Source) >= uint(len(w.outboxes)) || e.Category >= Categories {
			return 0, fmt.Errorf("%w: source %d, category %d", ErrLoad, e.Source, e.Category)
		}
		below[e.Source+1][e.Category]++
	}
	for category := range Categories {
		for i := range w.outboxes {
			below[i+1][category] += below[i][category]
		}
	}
	for i := range w.seats {
		m := &w.seats[i]
		m.due = 0
		for category := range Categories {
			if m.categories>>category&1 != 0 {
				m.due += int32(below[m.from+m.count][category] - below[m.from][category])
			}
		}
		expected += int64(m.due)
	}
	return expected, nil
}

// takeHellos parses what followed each handshake, and drains those sockets,
// because epoll has already reported them (LOAD-4).
func (w *Crowd) takeHellos() {
	c := w.client
	for i := range c.consumers {
		if cn := &c.consumers[i]; cn.hello != nil {
			w.take(cn, int32(i), cn.hello.buf[cn.hello.head:])
			cn.hello = nil
			c.again = append(c.again, unix.EpollEvent{Fd: int32(i), Events: ended})
		}
	}
}

// turn reads each ready socket once, and publishes in between.
func (w *Crowd) turn() error {
	c, began := w.client, now()
	events, err := wait(c.epoll, c.events, w.patience())
	if err != nil {
		return err
	}
	if w.script.Prompt {
		began = now()
	}
	pending := append(c.again, events...)
	c.again, c.spare = c.spare[:0], pending
	w.flushGathered()
	w.publish(len(w.outboxes))
	for i, e := range pending {
		if i%readsPerPace == readsPerPace-1 {
			w.publish(readsPerPace)
		}
		w.ready(e.Fd, e.Events)
	}
	took := now() - began
	for range pending {
		w.tally.Lag.record(took)
	}
	if rest := int64(turnEvery) - took; rest > 0 && len(c.again) == 0 && !w.script.Prompt {
		ts := unix.NsecToTimespec(rest)
		// Unknown to the scheduler, which would wake another thread each time.
		_, _, _ = unix.RawSyscall(unix.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&ts)), 0, 0)
	}
	return nil
}

// patience returns how long a turn may wait for a ready socket.
func (w *Crowd) patience() time.Duration {
	switch {
	case !w.script.Prompt || len(w.client.again)+len(w.gathered) > 0:
		return 0
	case w.next == len(w.script.Events):
		return maxWait
	}
	due := w.base + int64(float64(w.next)*w.interval)
	return min(maxWait, time.Duration(due-now()))
}
