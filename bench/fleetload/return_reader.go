package fleetload

import (
	"bytes"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
)

// topicLog lists the events of a session, of a team or of all questions, by rising
// number. An event is listed before it is published.
type topicLog struct {
	mu      sync.Mutex
	numbers []int // guarded by mu
}

func (l *topicLog) add(number int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.numbers = append(l.numbers, number)
}

// find returns how many events precede a number, and whether that is listed.
func (l *topicLog) find(number int) (int, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.BinarySearch(l.numbers, number)
}

// reader follows one topic over any number of connections, and checks what it gets.
type reader struct {
	// Immutable after construction.
	user, token string
	role        role
	expected    *topicLog

	// Owned by the goroutine that follows.
	position position

	mu    sync.Mutex
	state readerState // guarded by mu
}

// position is where a reader resumes. The zero value means now.
type position struct {
	text   []byte // the relay's cursor, or Centrifugo's epoch
	offset uint64 // Centrifugo's offset, or JetStream's next sequence number
}

type readerState struct {
	open           bool
	opened, closed time.Time // the latest of each
	next           int       // in the topic's log
	faults
	questions []arrival // only for a reader of questions
}

// faults counts deliveries that went wrong. An event that is overtaken counts as missing.
type faults struct{ missing, repeated, foreign int }

type arrival struct {
	number int
	at     time.Time
}

func (r *reader) snapshot() readerState {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.state
}

// setOpen records that the server has confirmed the subscription, or that it has ended.
// It reports whether that is a change.
func (r *reader) setOpen(open bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.state.open == open {
		return false
	}
	r.state.open = open
	if open {
		r.state.opened = time.Now()
	} else {
		r.state.closed = time.Now()
	}
	return true
}

// receive accounts for the event in text, if there is one.
func (r *reader) receive(text []byte) {
	const markDigits = 10
	_, digits, found := bytes.Cut(text, []byte(`"id":"bench-`))
	if !found || len(digits) < markDigits {
		return
	}
	mark, err := strconv.ParseInt(string(digits[:markDigits]), 10, 64)
	number := load.Unmark(mark)
	index, expected := r.expected.find(number)

	r.mu.Lock()
	defer r.mu.Unlock()
	s := &r.state
	switch {
	case err != nil || !expected:
		s.foreign++
	case index < s.next:
		s.repeated++
	default:
		s.missing += index - s.next
		s.next = index + 1
		if r.role.part == followsQuestions {
			s.questions = append(s.questions, arrival{number, time.Now()})
		}
	}
}

// reached reports whether the reader is connected, and has come past all its events
// below a number.
func (r *reader) reached(number int) bool {
	count, _ := r.expected.find(number)
	s := r.snapshot()
	return s.open && s.next >= count
}
