package rawjson

const (
	// MaxDepth is the highest nesting limit that a Scanner supports.
	MaxDepth = 1024
	// MaxTextBytes is the longest text that a Scanner may be given. It keeps
	// offsets within 32 bits, with room for decoded copies after the text.
	MaxTextBytes = 1 << 30
)

// Scanner validates a JSON text held in memory: grammar, escapes, UTF-8 and
// nesting depth. It accepts lone surrogate escapes and duplicate names.
//
// Each scanning method takes the offset of a token and returns the offset after
// it. On an error it returns -1 and sets Offset and Reason. Call Reset first.
type Scanner struct {
	Offset int
	Reason string // never contains input

	text     []byte
	maxDepth int
	tooDeep  string
	open     [MaxDepth / 64]uint64 // a bit per open container, set for an object

	validStart, checkedEnd int // text[validStart:checkedEnd] is valid UTF-8; see scanRunes
}

// Member locates an object member in the text. The name's span excludes its
// quotes; the value's span is its whole raw text.
//
// The compiler keeps two small structs in registers. One struct of six fields
// scanned measurably slower.
type Member struct{ Name, Value Span }

// Span is a range of the text.
type Span struct {
	Start, End uint32
	Escaped    bool // a string that contains escapes
}

// Reset borrows text until the next Reset. Nesting deeper than maxDepth, which
// is 1 to MaxDepth, fails with the reason tooDeep.
func (s *Scanner) Reset(text []byte, maxDepth int, tooDeep string) {
	s.text = text
	s.maxDepth = maxDepth
	s.tooDeep = tooDeep
	s.checkedEnd = 0
}

// Fail records an error and returns -1.
func (s *Scanner) Fail(offset int, reason string) int {
	s.Offset, s.Reason = offset, reason
	return -1
}

// unexpected is Fail, but reports a truncated text if i is at its end.
func (s *Scanner) unexpected(i int, reason string) int {
	if i >= len(s.text) {
		reason = "unexpected end of text"
	}
	return s.Fail(i, reason)
}

// Object scans the outermost object, whose opening brace is at i, and calls
// visit for each member.
func (s *Scanner) Object(i int, visit func(Member)) int {
	b := s.text
	i = SkipSpace(b, i+1)
	if i < len(b) && b[i] == '}' {
		return i + 1
	}
	for {
		if i >= len(b) || b[i] != '"' {
			return s.unexpected(i, "expected a member name")
		}
		m := Member{Name: Span{Start: uint32(i + 1)}}
		if i = skipWords(b, i+1); i < len(b) && b[i] == '"' {
			i++
		} else if i, m.Name.Escaped = s.scanStringFrom(i); i < 0 {
			return -1
		}
		m.Name.End = uint32(i - 1)
		if i+1 < len(b) && b[i] == ':' && b[i+1] > ' ' {
			i++ // saves a call in compact text
		} else if i = s.Colon(i); i < 0 {
			return -1
		}
		m.Value.Start = uint32(i)
		if i >= len(b) || b[i] != '"' {
			i = s.Value(i, 1)
		} else if i = skipWords(b, i+1); i < len(b) && b[i] == '"' {
			i++
		} else {
			i, m.Value.Escaped = s.scanStringFrom(i)
		}
		if i < 0 {
			return -1
		}
		m.Value.End = uint32(i)
		visit(m)
		i = SkipSpace(b, i)
		switch {
		case i < len(b) && b[i] == ',':
			i = SkipSpace(b, i+1)
		case i < len(b) && b[i] == '}':
			return i + 1
		default:
			return s.unexpected(i, "expected a comma or a closing brace")
		}
	}
}

// Value scans the value at i without recursion. outer is the number of
// containers open around it. It returns the offset after the value.
func (s *Scanner) Value(i, outer int) int {
	b := s.text
	for depth := outer; ; {
		if i < len(b) && (b[i] == '{' || b[i] == '[') {
			bracket := b[i]
			if depth == s.maxDepth {
				return s.Fail(i, s.tooDeep)
			}
			s.setOpen(depth, bracket == '{')
			depth++
			i = SkipSpace(b, i+1)
			closing := bracket + 2 // in ASCII, for both kinds
			if i == len(b) || b[i] != closing {
				if bracket == '{' {
					i = s.scanKey(i)
				}
				if i < 0 {
					return -1
				}
				continue
			}
		} else if i = s.scanScalar(i); i < 0 {
			return -1
		}
		if i, depth = s.scanAfter(i, depth, outer); i < 0 || depth == outer {
			return i
		}
	}
}

// scanAfter scans the closing brackets after a nested value. It stops at the
// start of the next value, or when depth drops to outer, and returns the offset
// and depth there.
func (s *Scanner) scanAfter(i, depth, outer int) (int, int) {
	b := s.text
	for depth > outer {
		i = SkipSpace(b, i)
		object := s.isOpenObject(depth - 1)
		switch {
		case i < len(b) && b[i] == ',':
			i = SkipSpace(b, i+1)
			if object {
				i = s.scanKey(i)
			}
			return i, depth
		case i < len(b) && object && b[i] == '}',
			i < len(b) && !object && b[i] == ']':
			i++
			depth--
		default:
			return s.unexpected(i, "expected a comma or a closing bracket"), 0
		}
	}
	return i, depth
}

func (s *Scanner) setOpen(depth int, object bool) {
	bit := uint64(1) << (depth & 63)
	if object {
		s.open[depth>>6] |= bit
	} else {
		s.open[depth>>6] &^= bit
	}
}

func (s *Scanner) isOpenObject(depth int) bool {
	return s.open[depth>>6]&(1<<(depth&63)) != 0
}

// scanKey scans a member name and its colon, and returns the offset of the
// value.
func (s *Scanner) scanKey(i int) int {
	if i, _ = s.Name(i); i < 0 {
		return -1
	}
	return s.Colon(i)
}

// Name scans a member name and reports whether it contains escapes.
func (s *Scanner) Name(i int) (int, bool) {
	if i < len(s.text) && s.text[i] == '"' {
		return s.scanString(i)
	}
	return s.unexpected(i, "expected a member name"), false
}

// Colon scans a colon and the white space around it.
func (s *Scanner) Colon(i int) int {
	i = SkipSpace(s.text, i)
	if i < len(s.text) && s.text[i] == ':' {
		return SkipSpace(s.text, i+1)
	}
	return s.unexpected(i, "expected a colon")
}

// SkipSpace returns the offset after the white space at i, if any.
func SkipSpace(b []byte, i int) int {
	for i < len(b) && IsSpace(b[i]) {
		i++
	}
	return i
}

// IsSpace reports whether c is JSON white space.
func IsSpace(c byte) bool {
	return c <= ' ' && (c == ' ' || c == '\n' || c == '\r' || c == '\t')
}
