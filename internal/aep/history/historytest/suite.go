package historytest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// patience ends a test that hangs.
const patience = time.Minute

// Run tests an implementation of history.Log. create makes an empty log; open
// returns another handle on it, which Run closes.
func Run(t *testing.T, create func(t *testing.T) (open func() history.Log)) {
	for name, test := range map[string]func(*suite){
		"WritersShareOneOrder": (*suite).writersShareOneOrder,
		"RepeatIsStoredOnce":   (*suite).repeatIsStoredOnce,
		"ReadAgreesWithFollow": (*suite).readAgreesWithFollow,
		"ReopenKeepsAll":       (*suite).reopenKeepsAll,
		"BuffersMatchTheModel": (*suite).buffersMatchTheModel,
	} {
		t.Run(name, func(t *testing.T) {
			connect := create(t)
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			test(&suite{T: t, ctx: ctx, connect: connect})
		})
	}
}

type suite struct {
	*testing.T
	ctx     context.Context
	connect func() history.Log
}

func (s *suite) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *suite) open() (log history.Log, closeLog func()) {
	log = s.connect()
	closeLog = sync.OnceFunc(func() { s.must(log.Close()) })
	s.Cleanup(closeLog)
	return log, closeLog
}

// append stores one part for each word of text.
func (s *suite) append(log history.Log, id, text string) uint64 {
	s.Helper()
	var parts []history.Group
	for word := range strings.FieldsSeq(text) {
		parts = append(parts, history.Pack([]history.Record{{Session: "s", Text: []byte(word)}}))
	}
	for {
		last, err := log.Append(s.ctx, id, parts)
		if err == nil || s.ctx.Err() != nil || errors.Is(err, history.ErrRejected) {
			s.must(err)
			return last
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// expect checks the batches between from and the log's last number.
func (s *suite) expect(log history.Log, from uint64, want ...string) history.State {
	s.Helper()
	state, err := log.State(s.ctx)
	s.must(err)
	var got []string
	var previous uint64
	enough := errors.New("enough")
	err = log.Follow(s.ctx, from, func(number uint64, parts [][]byte) error {
		if number <= previous || number < from {
			s.Errorf("number %d after %d, following from %d", number, previous, from)
		}
		if len(parts) > 0 {
			got = append(got, s.words(parts))
		}
		previous = number
		if number >= state.Last {
			return enough
		}
		return nil
	})
	if !errors.Is(err, enough) || !slices.Equal(got, want) {
		s.Fatalf("Follow(%d) gave %q and %v, want %q and deliver's error", from, got, err, want)
	}
	return state
}

func (s *suite) words(parts [][]byte) string {
	var words []string
	for _, part := range parts {
		records, err := history.Unpack(part)
		if err != nil {
			s.Error(err)
		}
		for _, r := range records {
			words = append(words, string(r.Text))
		}
	}
	return strings.Join(words, " ")
}

func (s *suite) writersShareOneOrder() {
	a, _ := s.open()
	b, _ := s.open()
	first := s.append(a, "a-1", "one")
	s.append(b, "b-1", "two in parts")
	s.append(a, "a-2", "three")
	s.expect(a, 0, "one", "two in parts", "three")
	s.expect(b, first+1, "two in parts", "three")
}

func (s *suite) repeatIsStoredOnce() {
	a, _ := s.open()
	b, _ := s.open()
	for _, text := range []string{"one", "two in parts"} {
		first := s.append(a, "a-"+text[:3], text)
		s.append(b, "b-"+text[:3], "between")
		if again := s.append(a, "a-"+text[:3], text); again < first {
			s.Errorf("the repeat of batch %d returned %d", first, again)
		}
	}
	s.expect(a, 0, "one", "between", "two in parts", "between")
}

func (s *suite) reopenKeepsAll() {
	a, closeA := s.open()
	s.append(a, "a-1", "one")
	before := s.expect(a, 0, "one")
	closeA()
	b, _ := s.open()
	s.append(b, "b-1", "two")
	if after := s.expect(b, 0, "one", "two"); after.Boot != before.Boot || after.Boot == "" {
		s.Errorf("boot id %q became %q", before.Boot, after.Boot)
	}
}

func (s *suite) readAgreesWithFollow() {
	a, _ := s.open()
	b, _ := s.open()
	texts := []string{"one", "two in parts", "three", "four parts"}
	for _, text := range texts {
		s.append(a, "a-"+text[:3], text)
	}
	var numbers []uint64
	enough := errors.New("enough")
	if err := b.Follow(s.ctx, 0, func(number uint64, parts [][]byte) error {
		if len(parts) > 0 {
			numbers = append(numbers, number)
		}
		if len(numbers) == len(texts) {
			return enough
		}
		return nil
	}); !errors.Is(err, enough) {
		s.Fatal(err)
	}
	last := numbers[len(numbers)-1]
	for from := uint64(1); from <= last; from++ {
		for to := from - 1; to <= last; to++ {
			var want []string
			for i, number := range numbers {
				if from <= number && number <= to {
					want = append(want, fmt.Sprint(number, " ", texts[i]))
				}
			}
			for _, maxBytes := range []int{1, 1 << 20} {
				if got := s.readAll(b, from, to, maxBytes); !slices.Equal(got, want) {
					s.Fatalf("Read(%d, %d, %d) gave %q, want %q", from, to, maxBytes, got, want)
				}
			}
		}
	}
}

// readAll pages through a range of a log that was never trimmed.
func (s *suite) readAll(log history.Log, from, to uint64, maxBytes int) (batches []string) {
	for more := true; more; more = from <= to {
		slice, err := log.Read(s.ctx, from, to, maxBytes)
		s.must(err)
		stuck := from <= to && slice.Next <= from
		tooMany := maxBytes == 1 && len(slice.Batches) > 1
		if slice.First > 1 || stuck || tooMany {
			s.Fatalf("Read(%d, %d, %d) gave %d batches, First %d and Next %d", from, to, maxBytes, len(slice.Batches), slice.First, slice.Next)
		}
		for _, b := range slice.Batches {
			batches = append(batches, fmt.Sprint(b.Number, " ", s.words(b.Parts)))
		}
		from = max(from, slice.Next)
	}
	return batches
}
