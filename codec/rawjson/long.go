package rawjson

import (
	"unsafe"

	"github.com/bytedance/sonic/ast"

	"github.com/sluice-relay/sluice/codec/internal/fastutf8"
)

// Sonic finds the end of a value with vector instructions, several times as
// fast as valueEnd. But a call costs as much as walking 100 bytes, and
// allocates. It compiles nothing for this.
const (
	// shortBytes is the length up to which a value is walked.
	shortBytes = 128
	// maxSkipBytes bounds one call.
	maxSkipBytes = fastutf8.MaxBytes
	// maxSkipLevels bounds how often sonic reads the same bytes in vain, once for
	// each level that is too long. An OTLP record is 6 levels deep.
	maxSkipLevels = 6
	// manyQuotes is the number of escaped quotes after which sonic skips the rest of a string.
	manyQuotes = 32
)

// LongMembersOf is MembersOf for an object in which objects or arrays of many
// hundreds of bytes are the rule.
func LongMembersOf(raw []byte) Members { return Members{text: raw, End: 1, long: true} }

// LongElementsOf is ElementsOf for an array in which objects or arrays of many
// hundreds of bytes are the rule.
func LongElementsOf(raw []byte) Elements { return Elements{text: raw, end: 1, long: true} }

// longValueEnd is valueEnd with sonic's help for so many levels of nesting.
func longValueEnd(text []byte, i, levels int) int {
	limit := min(i+shortBytes, len(text))
	if end := valueEnd(text[:limit], i); end < limit || limit == len(text) {
		return end
	}
	isContainer := text[i] == '{' || text[i] == '['
	if !isContainer || levels == 0 {
		return valueEnd(text, i)
	}
	if n, ok := valueBytes(text[i:]); ok {
		return i + n
	}
	// It is too long for one call, so skip its names and values one by one.
	for i = skipSeparator(text, i+1); i < len(text); i = skipSeparator(text, i) {
		switch text[i] {
		case '}', ']':
			return i + 1
		case ':':
			i++
		default:
			i = longValueEnd(text, i, levels-1)
		}
	}
	return i
}

// valueBytes returns the length of the object, array or string that text
// starts with, and false if it does not end within maxSkipBytes.
func valueBytes(text []byte) (int, bool) {
	searcher := ast.NewSearcher(unsafe.String(&text[0], min(len(text), maxSkipBytes)))
	searcher.ValidateJSON = false
	node, err := searcher.GetByPath()
	if err != nil {
		return 0, false
	}
	raw, err := node.Raw()
	return len(raw), err == nil
}
