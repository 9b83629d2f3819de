//go:build linux

package load

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"
)

// marked returns the frame of an event of a Script.
func marked(n int) []byte { return event(int(Mark(n))) }

// crowdScript has the events 10 to 13 of source 0, 1, 0 and 2. The third is in category 1.
func crowdScript() Script {
	return Script{
		First: 10, Events: []Cue{{Source: 0}, {Source: 1}, {Source: 0, Category: 1}, {Source: 2}}, Rate: 1000, Start: time.Now(),
		Encode: func(dst []byte, n int) []byte { return encodeEvent(dst, int(Mark(n))) },
	}
}

func TestCrowdChecksEachSourcesOrder(t *testing.T) {
	f := func(name string, categories uint8, want Tally, numbers ...int) {
		t.Helper()
		s := crowdScript()
		got := Tally{Latency: NewTally().Latency}
		w := Crowd{script: &s, tally: &got, last: make([]int32, 2)}
		for _, n := range numbers {
			w.deliver(&seat{count: 2, categories: categories}, []int64{int64(Mark(n))}, 0)
		}
		if got.Latency = want.Latency; !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, want %+v", name, got, want)
		}
	}
	f("sources overtake each other", 3, Tally{Deliveries: 3}, 11, 10, 12)
	f("a source's events change places", 3, Tally{Deliveries: 2, Disordered: 1}, 12, 11, 10)
	f("twice", 3, Tally{Deliveries: 1, Repeated: 1}, 10, 10)
	f("of an earlier script", 3, Tally{Repeated: 1}, 9)
	f("of another source, or never published", 3, Tally{Foreign: 2}, 13, 14)
	f("of another category", 2, Tally{Deliveries: 1, Foreign: 1}, 10, 12)
}

func TestCrowdChecksAnEventStreamHoweverItIsRead(t *testing.T) {
	var wire []byte
	for i, n := range []int{12, 11, 11, 10} { // 13 is lost
		block := fmt.Sprintf("data: %s%*s\nid: c%d\n\n", payload(int(Mark(n))), i, "", n)
		wire = fmt.Appendf(wire, "%x\r\n%s\r\n8\r\n: ping\n\n\r\n", len(block), block)
	}
	for size := 1; size <= len(wire); size++ {
		s := crowdScript()
		w := Crowd{
			script: &s, tally: NewTally(), client: new(Client), shape: shape{anyLength: true},
			seats: []seat{{count: 3, categories: 3, due: 4, kind: SSE}}, last: make([]int32, 3),
		}
		var cn consumer
		for read := range slices.Chunk(wire, size) {
			w.take(&cn, 0, read)
		}
		if got := w.tally; got.Deliveries != 2 || got.Repeated != 1 || got.Disordered != 1 || got.Corrupt != 0 {
			t.Fatalf("reads of %d: %+v", size, got)
		}
	}
}

func TestCrowdFindsEventsInARawStream(t *testing.T) {
	var wire []byte
	for _, n := range []int{10, 11, 12} {
		wire = fmt.Appendf(wire, "MSG a 1\r\n%s\r\n", payload(int(Mark(n))))
	}
	for size := 1; size <= len(wire); size++ {
		s := crowdScript()
		w := Crowd{
			script: &s, tally: NewTally(), client: new(Client),
			seats: []seat{{count: 3, categories: 3, due: 4, kind: Raw}}, last: make([]int32, 3),
		}
		var cn consumer
		for read := range slices.Chunk(wire, size) {
			w.take(&cn, 0, read)
		}
		if got := w.tally; got.Deliveries != 3 || got.Repeated+got.Corrupt != 0 {
			t.Fatalf("reads of %d: %+v", size, got)
		}
	}
}

func TestSteadyLeavesOutTheStartAndTheBacklog(t *testing.T) {
	for at, want := range map[time.Duration]int64{0: 0, time.Millisecond: 3, 4*time.Millisecond - 1: 3, 4 * time.Millisecond: 0} {
		s := crowdScript()
		s.Settle = time.Millisecond
		w := Crowd{script: &s, tally: NewTally(), last: make([]int32, 3), interval: 1e9 / s.Rate}
		read := found{numbers: []int64{int64(Mark(10)), int64(Mark(10)), int64(Mark(11))}, unread: 1}
		w.receive(&seat{count: 3, categories: 3, due: 4}, &read, int64(at))
		sum := NewTally()
		sum.Merge(w.tally)
		if sum.Steady != want || sum.Deliveries != 3 {
			t.Errorf("at %v: %d of %d deliveries, want %d of 3", at, sum.Steady, sum.Deliveries, want)
		}
	}
}

func TestALateCrowdGathersASourcesEvents(t *testing.T) {
	s := crowdScript()
	s.Gather = true
	w := Crowd{script: &s, client: &Client{consumers: make([]consumer, 1)}, outboxes: []*outbox{{}, {}, {}}}
	w.publish(1) // all are due
	if want := []*outbox{w.outboxes[1], w.outboxes[0], w.outboxes[2]}; !slices.Equal(w.gathered, want) {
		t.Errorf("%d sources wait for the next turn, want all three in the order of their events", len(w.gathered))
	}
	w.flushGathered()
	if len(w.gathered) > 0 || w.outboxes[0].gathers {
		t.Error("sources still wait after the next turn")
	}
}

func TestCrowdPlaysAScript(t *testing.T) {
	for _, dropped := range []int64{0, 1} {
		h := newHub(t)
		h.publish = func(mark, _ int, _ []byte) {
			if n := Unmark(int64(mark)); dropped == 0 || n != 11 {
				h.consumers[0].send(marked(n))
			}
		}
		h.start.Do(func() { h.wg.Go(h.accept) })
		members := []Member{{Request: upgrade("/ws"), To: 3, Categories: 3}}
		for source := range int32(3) {
			members = append(members, Member{Request: upgrade("/pub"), From: source, Publishes: true})
		}
		w, err := NewCrowd(t.Context(), Options{Addr: h.addr()}, 3, members)
		if err != nil {
			t.Fatal(err)
		}
		defer w.Close()
		s := crowdScript()
		s.Start = s.Start.Add(-time.Hour) // late, which latency must include
		if dropped == 0 {
			s.Drain = time.Hour + testTimeout
		}
		got, err := w.Play(t.Context(), s)
		if err != nil || got.Expected != 4 || got.Deliveries > 4-dropped {
			t.Fatalf("%d dropped: %+v, %v", dropped, got, err)
		}
		if dropped == 0 && (got.Deliveries != 4 || got.Latency[1].Count() != 1 || got.Latency[0].Min() < time.Minute) {
			t.Errorf("%+v, least latency %v", got, got.Latency[0].Min())
		}
		s.Events[0].Source = 3
		if _, err := w.Play(t.Context(), s); !errors.Is(err, ErrLoad) {
			t.Errorf("an unknown source: %v", err)
		}
	}
}

func TestSpacingSkipsNoPackedEvent(t *testing.T) {
	pad := make([]byte, maxGap)
	text := join(payload(6), pad, payload(7), pad, []byte("PING"), payload(8), pad, payload(9), pad)
	text = bytes.Replace(text, []byte(`8"`), []byte(`8-`), 1) // an id may go on
	for size := 1; size <= len(text); size++ {
		p, got := parser{packed: true}, found{spacing: func(int64) int { return len(payload(7)) + len(pad) }}
		for read := range slices.Chunk(frame(finBit|opText, text), size) {
			if err := p.webSocket(read, &shape{}, &got); err != nil {
				t.Fatal(err)
			}
		}
		if !slices.Equal(got.numbers, []int64{6, 7, 8, 9}) {
			t.Fatalf("reads of %d: %v", size, got.numbers)
		}
	}
}

func TestHistogramSurvivesEncoding(t *testing.T) {
	var h, back Histogram
	h.Record(time.Millisecond)
	h.Record(time.Second)
	b, err := h.MarshalBinary()
	if err := errors.Join(err, back.UnmarshalBinary(b)); err != nil || back != h {
		t.Errorf("%v, %d values", err, back.Count())
	}
	if back.UnmarshalBinary(b[1:]) == nil {
		t.Error("a short encoding is accepted")
	}
}

func TestCrowdGivesUpOnceTooManyDeliveriesAreLate(t *testing.T) {
	f := func(planned int, wantGaveUp time.Duration) {
		t.Helper()
		h := newHub(t)
		h.publish = func(mark, _ int, _ []byte) { h.consumers[0].send(event(mark)) }
		h.start.Do(func() { h.wg.Go(h.accept) })
		members := []Member{{Request: upgrade("/ws"), To: 1, Categories: 1}, {Request: upgrade("/pub"), Publishes: true}}
		w, err := NewCrowd(t.Context(), Options{Addr: h.addr()}, 1, members)
		if err != nil {
			t.Fatal(err)
		}
		defer w.Close()
		s := crowdScript()
		s.Events = make([]Cue, planned)
		s.Rate = 1 / time.Hour.Seconds()
		s.Start = s.Start.Add(-3 * time.Hour) // so four events are due, and two of them are late
		s.Bound = 90 * time.Minute
		got, err := w.Play(t.Context(), s)
		if err != nil || got.GaveUp.Round(time.Second) != wantGaveUp || got.Expected != 4 || got.Deliveries != 4 {
			t.Errorf("%d planned events: %+v, %v", planned, got, err)
		}
	}
	f(199, 4*time.Hour)
	f(4, 0)
}
