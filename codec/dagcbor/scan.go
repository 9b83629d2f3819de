package dagcbor

import (
	"encoding/binary"
	"math"
	"slices"
	"unicode/utf8"
)

const (
	// MaxDepth is the nesting limit, counting the outermost container.
	MaxDepth = 64

	// MaxFields limits the fields that Scanner.Map returns, to bound memory on
	// untrusted input. It does not apply to nested maps.
	MaxFields = 1024

	keptSpans = 4096 // scratch that a Scanner keeps between values
)

// The two bytes of tag 42 (F12).
const (
	linkTag0 = 0xd8
	linkTag1 = 0x2a
)

// Scanner checks values. Its zero value is ready; it keeps scratch, so that a
// scanner that is used again does not allocate. One goroutine at a time.
type Scanner struct {
	// Keys of the open maps, innermost last. All are kept because an out-of-order
	// key may duplicate any earlier one.
	keys []span
}

// span is a part of the input or output.
type span struct{ start, end int }

// Value checks the one value that begins at b[at:]. It returns where the value
// ends and whether all map keys in it are in order. Bytes after it are not
// looked at. The error is a SyntaxError.
func (s *Scanner) Value(b []byte, at int) (end int, sorted bool, err error) {
	defer s.release()
	return s.value(b, at, 0)
}

// Check verifies that b is exactly one canonical value. Unsorted keys are an
// error here (F10).
func (s *Scanner) Check(b []byte) error {
	end, sorted, err := s.Value(b, 0)
	switch {
	case err != nil:
		return err
	case end != len(b):
		return fail(end, ErrTrailing)
	case !sorted:
		return fail(0, ErrUnsortedKey)
	}
	return nil
}

// release drops scratch that an unusual value has made large.
func (s *Scanner) release() {
	if s.keys = s.keys[:0]; cap(s.keys) > keptSpans {
		s.keys = nil
	}
}

func (s *Scanner) value(b []byte, at, depth int) (int, bool, error) {
	if at >= len(b) {
		return at, false, fail(at, ErrTruncated)
	}
	if Major(b[at]>>5) == Simple {
		end, err := simple(b, at)
		return end, true, err
	}
	major, arg, next, err := readHead(b, at)
	if err != nil {
		return at, false, fail(at, err)
	}
	switch major {
	case Bytes, Text:
		if arg > uint64(len(b)-next) {
			return at, false, fail(at, ErrTruncated)
		}
		end := next + int(arg)
		if major == Text && !utf8.Valid(b[next:end]) {
			return at, false, fail(at, ErrUTF8)
		}
		return end, true, nil
	case Array:
		if err := checkContainer(b, at, next, arg, 1, depth); err != nil {
			return at, false, err
		}
		return s.array(b, next, int(arg), depth+1)
	case Map:
		if err := checkContainer(b, at, next, arg, 2, depth); err != nil {
			return at, false, err
		}
		return s.pairs(b, next, int(arg), depth+1, nil)
	case Tag:
		end, err := link(b, at, next, arg)
		return end, true, err
	}
	return next, true, nil // an integer
}

// checkContainer checks the depth limit, and that the declared number of items,
// at least size bytes each, fits the remaining input (DAGCBOR-2).
func checkContainer(b []byte, at, next int, arg uint64, size, depth int) error {
	if arg > uint64((len(b)-next)/size) {
		return fail(at, ErrTruncated)
	}
	if depth >= MaxDepth {
		return fail(at, ErrDepth)
	}
	return nil
}

func (s *Scanner) array(b []byte, at, count, depth int) (int, bool, error) {
	sorted := true
	for range count {
		end, ok, err := s.value(b, at, depth)
		if err != nil {
			return at, false, err
		}
		at, sorted = end, sorted && ok
	}
	return at, sorted, nil
}

// pairs validates a map's entries and adds them to m unless it is nil.
func (s *Scanner) pairs(b []byte, at, count, depth int, m *Fields) (int, bool, error) {
	base := len(s.keys)
	sorted, ordered := true, true
	var last []byte
	for i := range count {
		start, end, err := key(b, at)
		if err != nil {
			return at, false, err
		}
		name := b[start:end]
		if i > 0 && ordered {
			switch order := CompareKeys(last, name); {
			case order == 0:
				return at, false, fail(at, ErrDuplicateKey)
			case order > 0:
				ordered = false
			}
		}
		last = name
		s.keys = append(s.keys, span{start, end})
		valueEnd, ok, err := s.value(b, end, depth)
		if err != nil {
			return at, false, err
		}
		if m != nil {
			m.List = append(m.List, Field{Key: name, Value: b[end:valueEnd], Sorted: ok})
		}
		at, sorted = valueEnd, sorted && ok
	}
	if !ordered {
		if err := unique(b, s.keys[base:]); err != nil {
			return at, false, err
		}
	}
	s.keys = s.keys[:base]
	if m != nil {
		m.Ordered = ordered
	}
	return at, sorted && ordered, nil
}

// key reads a map key: where its text starts and ends.
func key(b []byte, at int) (start, end int, err error) {
	if at >= len(b) {
		return at, at, fail(at, ErrTruncated)
	}
	if Major(b[at]>>5) != Text {
		return at, at, fail(at, ErrKeyType)
	}
	// Nearly every key is short ASCII, which needs neither of the calls below.
	if size := int(b[at] & 31); size < oneByte && size < len(b)-at && ascii(b[at+1:at+1+size]) {
		return at + 1, at + 1 + size, nil
	}
	_, arg, next, err := readHead(b, at)
	if err != nil {
		return at, at, fail(at, err)
	}
	if arg > uint64(len(b)-next) {
		return at, at, fail(at, ErrTruncated)
	}
	end = next + int(arg)
	if !utf8.Valid(b[next:end]) {
		return at, at, fail(at, ErrUTF8)
	}
	return next, end, nil
}

func ascii(text []byte) bool {
	var bits byte
	for _, c := range text {
		bits |= c
	}
	return bits < utf8.RuneSelf
}

// unique sorts the keys of an unsorted map and checks for duplicates.
func unique(b []byte, keys []span) error {
	compare := func(x, y span) int { return CompareKeys(b[x.start:x.end], b[y.start:y.end]) }
	slices.SortFunc(keys, compare)
	for i := 1; i < len(keys); i++ {
		if compare(keys[i-1], keys[i]) == 0 {
			return fail(max(keys[i-1].start, keys[i].start), ErrDuplicateKey)
		}
	}
	return nil
}

// simple checks a value of major type 7.
func simple(b []byte, at int) (int, error) {
	switch b[at] {
	case falseByte, trueByte, nullByte:
		return at + 1, nil
	case doubleFloat:
		if len(b)-at < 9 {
			return at, fail(at, ErrTruncated)
		}
		v := math.Float64frombits(binary.BigEndian.Uint64(b[at+1:]))
		if math.IsNaN(v) || math.IsInf(v, 0) {
			return at, fail(at, ErrFloatValue)
		}
		return at + 9, nil
	case undefined:
		return at, fail(at, ErrUndefined)
	case halfFloat, singleFloat:
		return at, fail(at, ErrFloatSize)
	case breakByte:
		return at, fail(at, ErrIndefinite)
	}
	if b[at] > doubleFloat {
		return at, fail(at, ErrReserved)
	}
	return at, fail(at, ErrSimple)
}

// link checks what follows the head of a tag (F12).
func link(b []byte, at, next int, tag uint64) (int, error) {
	if tag != linkTag1 {
		return at, fail(at, ErrTag)
	}
	if next >= len(b) {
		return at, fail(at, ErrTruncated)
	}
	major, arg, next, err := readHead(b, next)
	switch {
	case major != Bytes:
		return at, fail(at, ErrLink)
	case err != nil:
		return at, fail(at, err)
	case arg > uint64(len(b)-next):
		return at, fail(at, ErrTruncated)
	case arg == 0 || b[next] != 0:
		return at, fail(at, ErrLink)
	}
	end := next + int(arg)
	if _, err := ParseCID(b[next+1 : end]); err != nil {
		return at, fail(at, err)
	}
	return end, nil
}
