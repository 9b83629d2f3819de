//go:build linux

package load

import (
	"bytes"
	"context"
	"fmt"
	"syscall"

	"golang.org/x/sys/unix"
)

// Member is one connection of a Crowd.
type Member struct {
	// Kind, Request, After, Ready, Packed and Deflate are as in Class. A chunk of a plain
	// event stream counts as one event at most, as a WebSocket's message does.
	Kind           Kind
	Request, After []byte
	Ready          string
	Packed         bool
	Deflate        Deflate

	// Group says where Tally.Segments counts the member. It is less than Groups.
	Group uint8

	// A consumer must get the events of the sources [From, To) whose category has its
	// bit set in Categories. Without categories, what arrives is read and not checked.
	From, To   int32
	Categories uint8

	// Publishes means that the member publishes the events of the source From.
	Publishes bool
}

// seat is what a read needs to know of a Member.
type seat struct {
	from, count int32 // sources
	last        int32 // index in Crowd.last of the source from
	due         int32 // deliveries of the script that have not arrived
	categories  uint8
	group       uint8
	kind        Kind
	publishes   bool
}

// outbox holds what a source's socket has not taken (LOAD-5).
type outbox struct {
	key    int32
	unsent []byte
	pings  []int32 // the events whose pings have no pong yet, as indexes in the script

	gathers bool // it is in Crowd.gathered
}

// Crowd holds publishers and consumers on one epoll. See the package comment for
// the thread rule.
type Crowd struct {
	// Immutable after construction.
	client *Client
	seats  []seat

	// Owned by the calling goroutine.
	outboxes []*outbox // by source; nil if another process has it
	gathered []*outbox // those that are written in the next turn; see Script.Gather
	last     []int32   // per consumer and source: 1 + the last event received
	shape    shape
	script   *Script
	tally    *Tally
	base     int64         // when the script's first event is due
	interval float64       // nanoseconds between events
	next     int           // index of the next event to publish
	late     int64         // deliveries that took Script.Bound or longer
	segments [Groups]int64 // received before the script
}

// NewCrowd connects the members of a crowd that has that many sources in all its
// processes. The errors are those of New and Connect.
func NewCrowd(ctx context.Context, o Options, sources int, members []Member) (*Crowd, error) {
	w := &Crowd{outboxes: make([]*outbox, sources), seats: make([]seat, len(members))}
	classes, slots := make([]Class, len(members)), int32(0)
	for i, m := range members {
		if m.From < 0 || int(m.From) >= sources || int(m.To) > sources || (m.Categories != 0 && m.To <= m.From) {
			return nil, fmt.Errorf("%w: member %d has the sources %d to %d of %d", ErrLoad, i, m.From, m.To, sources)
		}
		if m.Group >= Groups {
			return nil, fmt.Errorf("%w: member %d is in group %d", ErrLoad, i, m.Group)
		}
		classes[i] = Class{Name: "crowd", Count: 1, Kind: m.Kind, Request: m.Request, After: m.After, Ready: m.Ready, Packed: m.Packed, Deflate: m.Deflate}
		w.seats[i] = seat{from: m.From, last: slots, categories: m.Categories, group: m.Group, kind: m.Kind, publishes: m.Publishes}
		if m.Categories != 0 {
			w.seats[i].count = m.To - m.From
			slots += m.To - m.From
		}
		if m.Publishes {
			w.outboxes[m.From] = &outbox{key: int32(i)}
		}
	}
	c, err := New(o)
	if err != nil {
		return nil, err
	}
	if _, err := c.Connect(ctx, classes); err != nil {
		c.Close()
		return nil, err
	}
	// One turn takes every ready socket, so that its length is the client's lag.
	c.events = make([]unix.EpollEvent, len(members)+1)
	c.found.spacing = w.spacing
	w.shape.anyLength = true
	w.client, w.last = c, make([]int32, slots)
	return w, nil
}

// Close resets all connections.
func (w *Crowd) Close() { w.client.Close() }

// ready acts on the events of one socket.
func (w *Crowd) ready(key int32, events uint32) {
	c := w.client
	cn := &c.consumers[key]
	if cn.state != stateOpen {
		return
	}
	if s := &w.seats[key]; s.publishes {
		w.flush(w.outboxes[s.from])
	}
	if events&(unix.EPOLLIN|ended) == 0 || cn.state != stateOpen {
		return
	}
	n, more, e := cn.recv(c.buf, c.sealed)
	switch {
	case e == syscall.EAGAIN:
	case e != 0 || n == 0:
		w.lose(key)
	default:
		w.take(cn, key, c.buf[:n])
		// epoll is edge-triggered, and would not report the rest or the end again (LOAD-4).
		if more || events&ended != 0 {
			c.again = append(c.again, unix.EpollEvent{Fd: key, Events: events})
		}
	}
}

// take accounts for the bytes of one read.
func (w *Crowd) take(cn *consumer, key int32, b []byte) {
	f := &w.client.found
	s := &w.seats[key]
	t := w.tally
	f.reset()
	err := cn.parser.parse(s.kind, b, &w.shape, f)
	if s.categories != 0 {
		t.Reads++
		t.Bytes += int64(len(b))
		t.Corrupt += f.corrupt
		w.receive(s, f, now()-w.base)
	}
	if s.publishes && w.script.Ping != nil {
		w.answered(w.outboxes[s.from], bytes.Count(b, w.script.Pong))
	}
	switch {
	case err != nil:
		if err != errClosed {
			t.Corrupt++
		}
		w.lose(key)
	case len(f.replies) == 0:
	case s.publishes:
		o := w.outboxes[s.from]
		o.unsent = append(o.unsent, f.replies...)
		w.flush(o)
	default:
		_, _ = cn.send(f.replies)
	}
}

// receive accounts for the events of a consumer's read, at a time since the start.
func (w *Crowd) receive(s *seat, f *found, at int64) {
	before := w.tally.Deliveries
	w.deliver(s, f.numbers, at)
	w.count(s, f.unread)
	if at >= int64(w.script.Settle) && float64(at) < float64(len(w.script.Events))*w.interval {
		w.tally.Steady += w.tally.Deliveries - before
	}
}

// deliver accounts for the events that a consumer got, at a time since the
// start. Each source's numbers must rise, so a consumer that has as many
// deliveries as it must get has each event once and in order.
func (w *Crowd) deliver(s *seat, marks []int64, at int64) {
	t := w.tally
	events := w.script.Events
	first := w.script.First
	last := w.last[s.last : s.last+s.count]
	for _, mark := range marks {
		n := Unmark(mark)
		i := n - first
		if i < 0 {
			t.Repeated++
			continue
		}
		if i >= len(events) {
			t.Foreign++
			continue
		}
		e := events[i]
		switch k := e.Source - s.from; {
		case uint32(k) >= uint32(len(last)) || s.categories>>e.Category&1 == 0:
			t.Foreign++
		case int(last[k]) == n+1:
			t.Repeated++
		case int(last[k]) > n:
			t.Disordered++
		default:
			last[k] = int32(n + 1)
			t.Deliveries++
			s.due--
			latency := at - int64(float64(i)*w.interval)
			t.Latency[e.Category].record(latency)
			if latency >= int64(w.script.Bound) {
				w.late++
			}
		}
	}
}

// count accounts for events that a consumer got and did not read. Those beyond
// what it must get are repeats, so they cannot hide another consumer's loss.
func (w *Crowd) count(s *seat, unread int64) {
	s.due -= int32(unread)
	excess := int64(max(0, -s.due))
	s.due = max(0, s.due)
	w.tally.Unread += unread
	w.tally.Deliveries += unread - excess
	w.tally.Repeated += excess
}

// answered accounts for a publisher's pongs, which come in the order of its pings.
func (w *Crowd) answered(o *outbox, pongs int) {
	pongs = min(pongs, len(o.pings))
	at := now() - w.base
	for _, i := range o.pings[:pongs] {
		w.tally.Pongs.record(at - int64(float64(i)*w.interval))
	}
	o.pings = o.pings[:copy(o.pings, o.pings[pongs:])]
	w.tally.Unanswered -= int64(pongs)
}

// spacing implements found.spacing.
func (w *Crowd) spacing(mark int64) int {
	if i := Unmark(mark) - w.script.First; uint(i) < uint(len(w.script.Events)) {
		return int(w.script.Events[i].MinBytes)
	}
	return 0
}

// publish sends the events that are due and belong to this process. An event
// for a full outbox is dropped, and so counts as lost. With Script.Gather, those
// beyond the first atOnce wait for the next turn.
func (w *Crowd) publish(atOnce int) {
	s := w.script
	for t := float64(now() - w.base); w.next < len(s.Events) && float64(w.next)*w.interval <= t; w.next++ {
		o := w.outboxes[s.Events[w.next].Source]
		if o == nil || len(o.unsent) >= maxUnsent {
			continue
		}
		if s.Gather && atOnce <= 0 && !o.gathers {
			o.gathers = true
			w.gathered = append(w.gathered, o)
		}
		atOnce--
		o.unsent = s.Encode(o.unsent, s.First+w.next)
		w.flush(o)
		if s.Ping != nil {
			o.unsent = s.Ping(o.unsent, s.Events[w.next].Source)
			o.pings = append(o.pings, int32(w.next))
			w.tally.Unanswered++
			w.flush(o)
		}
	}
}

// flushGathered writes what publish has left for this turn.
func (w *Crowd) flushGathered() {
	for _, o := range w.gathered {
		o.gathers = false
		w.flush(o)
	}
	w.gathered = w.gathered[:0]
}

// flush writes what waits, as far as the socket takes it.
func (w *Crowd) flush(o *outbox) {
	cn := &w.client.consumers[o.key]
	for len(o.unsent) > 0 && !o.gathers && cn.state == stateOpen {
		switch n, e := cn.send(o.unsent); e {
		case 0:
			o.unsent = o.unsent[:copy(o.unsent, o.unsent[n:])]
		case syscall.EAGAIN:
			return
		default:
			w.lose(o.key)
		}
	}
}

// lose closes a connection that the server has ended. A consumer that still expects
// nothing does not count.
func (w *Crowd) lose(key int32) {
	w.client.reset(&w.client.consumers[key])
	if s := &w.seats[key]; s.publishes || s.categories != 0 {
		w.tally.ConnsLost++
	}
}
