package store

import (
	"math/bits"

	"github.com/sluice-relay/sluice/internal/aep/entry"
)

// spending counts what a fleet's senders have submitted in one period of its pace, in bytes of the
// log. The zero value is empty.
type spending struct {
	totalBytes int64
	bySender   map[spender]int64
	// classes sums up the senders by the bit length of what each has spent, so that cappedAt takes
	// the same time however many they are.
	classes [64]struct{ senders, bytes int64 }
}

// spender is a sender. A grant's requests of very different sizes count apart, because many
// programs can share it, and a hook should not wait behind an import. All that passes the pace
// anyway counts as the zero value, so that it delays nothing else of its sender.
type spender struct {
	sender any
	size   int // 0 for a cost of up to 4 events, 1 for up to 32, 2 for up to 256, and so on
}

func spenderOf(sub *Submission) spender {
	switch {
	case sub.passesPace():
		return spender{}
	case sub.Pipelined:
		return spender{sender: sub.Sender}
	}
	return spender{sub.Sender, bits.Len(uint(costOfEvents(sub.Events)-1)) / 3}
}

// add counts a submission, and returns what its sender had spent before, and has now.
func (s *spending) add(sub *Submission) (beforeBytes, afterBytes int64) {
	var bytes int64
	for _, ev := range sub.Events {
		bytes += int64(ev.SizeBytes()) + entry.OverheadBytes
	}
	if s.bySender == nil {
		s.bySender = map[spender]int64{}
	}
	who := spenderOf(sub)
	before := s.bySender[who]
	s.bySender[who] = before + bytes
	s.totalBytes += bytes
	if before > 0 {
		s.classify(before, -1)
	}
	s.classify(before+bytes, 1)
	return before, before + bytes
}

// classify adds a sender that has spent so many bytes to its class, or with -1 removes it.
func (s *spending) classify(bytes, senders int64) {
	class := &s.classes[bits.Len64(uint64(bytes))]
	class.senders += senders
	class.bytes += senders * bytes
}

// cappedAt returns what all would have spent if none had spent more than mostBytes. It can be too
// high for the senders within a factor of two of that, but never exceeds totalBytes.
func (s *spending) cappedAt(mostBytes int64) (sum int64) {
	for _, class := range &s.classes {
		sum += min(class.bytes, class.senders*mostBytes)
	}
	return sum
}
