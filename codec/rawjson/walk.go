package rawjson

// Members iterates over the members of a valid object, without copying.
type Members struct {
	RawName    []byte // with its quotes
	Value      []byte // raw
	Start, End int    // span of the current member in the object

	text []byte
	long bool // see LongMembersOf
}

// MembersOf returns an iterator over raw, whose first byte must be '{'.
func MembersOf(raw []byte) Members { return Members{text: raw, End: 1} }

// Next advances to the next member and reports whether there is one.
func (m *Members) Next() bool {
	text := m.text
	i := skipSeparator(text, m.End)
	if i >= len(text) || text[i] != '"' {
		return false
	}
	end := StringEnd(text, i)
	m.Start, m.RawName = i, text[i:end]
	i = SkipSpace(text, end)
	if i >= len(text) || text[i] != ':' {
		return false
	}
	i = SkipSpace(text, i+1)
	switch {
	case i < len(text) && text[i] == '"':
		end = StringEnd(text, i) // saves a call in the common case
	case m.long:
		end = longValueEnd(text, i, maxSkipLevels)
	default:
		end = valueEnd(text, i)
	}
	m.End, m.Value = end, text[i:end:end]
	return end > i
}

// Name returns the current name without its quotes. Escapes are not decoded.
func (m *Members) Name() []byte { return m.RawName[1 : len(m.RawName)-1] }

// Elements iterates over the elements of a valid array, without copying.
type Elements struct {
	Value []byte // raw

	text []byte
	end  int
	long bool // see LongElementsOf
}

// ElementsOf returns an iterator over raw, whose first byte must be '['.
func ElementsOf(raw []byte) Elements { return Elements{text: raw, end: 1} }

// Next advances to the next element and reports whether there is one.
func (e *Elements) Next() bool {
	i := skipSeparator(e.text, e.end)
	if i >= len(e.text) {
		return false
	}
	if e.long {
		e.end = longValueEnd(e.text, i, maxSkipLevels)
	} else {
		e.end = valueEnd(e.text, i)
	}
	e.Value = e.text[i:e.end:e.end]
	return e.end > i
}

// skipSeparator skips the comma and white space between two items.
func skipSeparator(text []byte, i int) int {
	for i < len(text) && (text[i] == ',' || text[i] <= ' ') {
		i++
	}
	return i
}

// valueEnd returns the offset after the value at i, or i if there is none.
func valueEnd(text []byte, i int) int {
	for depth := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			end := StringEnd(text, i)
			if depth == 0 {
				return end
			}
			i = end - 1
		case '{', '[':
			depth++
		case '}', ']':
			if depth <= 1 {
				return i + depth // at depth 0 the bracket closes the parent
			}
			depth--
		case ',', ' ', '\t', '\r', '\n':
			if depth == 0 {
				return i
			}
		}
	}
	return i
}
