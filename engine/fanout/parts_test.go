package fanout

import (
	"strings"
	"testing"
)

// Covers R426.
func TestAFrameInPartsIsNeverInterrupted(t *testing.T) {
	const frame = "[head body tail]"
	for room := 1; room <= len(frame); room++ {
		s := &fullSocket{room: room}
		m := &Member{out: new(Output)}
		m.out.Init(s)
		var joined []byte
		if room%2 == 0 {
			joined = []byte(frame)
		}
		m.SendParts([]byte("[head "), []byte("body"), []byte(" tail]"), joined)
		clear(joined)
		if got, want := m.out.UnsentBytes(), int64(len(frame)-room); got != want {
			t.Errorf("with room for %d: %d bytes are unsent, want %d", room, got, want)
		}
		m.out.DropUnsent()
		m.out.SendUrgent([]byte("[urgent]"))
		s.room = 1000
		m.out.Flush()
		if got := s.got.String(); got != frame+"[urgent]" {
			t.Errorf("with room for %d: got %q", room, got)
		}
	}
}

func TestAQueuedFrameInPartsCopiesOnlyItsHeadAndTail(t *testing.T) {
	s := &fullSocket{}
	m := &Member{out: new(Output)}
	m.out.Init(s)
	m.out.Send([]byte("[first]"))
	head, body, tail := []byte("[head "), []byte("body"), []byte(" tail]")
	m.SendParts(head, body, tail, nil)
	m.out.Send([]byte("[last]"))
	for _, part := range [][]byte{head, body, tail} {
		copy(part, strings.ToUpper(string(part)))
	}
	s.room = 1000
	m.out.Flush()
	if got, want := s.got.String(), "[first][head BODY tail][last]"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
