package synccrypt

import (
	"bytes"
	"math"
	"strconv"
	"unicode/utf16"

	"github.com/sluice-relay/sluice/codec/internal/canon"
	"github.com/sluice-relay/sluice/codec/rawjson"
)

// The functions in this file read the output of Canonical, so they do not check
// its grammar.

// eachMember calls visit for the members of an object, in order: the name's
// canonical spelling without quotes, and the value. It stops at an error.
func eachMember(p []byte, visit func(name, value []byte) error) error {
	for m := rawjson.MembersOf(p); m.Next(); {
		if err := visit(m.Name(), m.Value); err != nil {
			return err
		}
	}
	return nil
}

// eachElement calls visit for the elements of an array, in order.
func eachElement(p []byte, visit func(value []byte) error) error {
	for e := rawjson.ElementsOf(p); e.Next(); {
		if err := visit(e.Value); err != nil {
			return err
		}
	}
	return nil
}

// text decodes a string value. ok is false if it is not a string or contains a
// lone surrogate, which UTF-8 cannot represent.
func text(value []byte) (s string, ok bool) {
	if value[0] != '"' {
		return "", false
	}
	inner := value[1 : len(value)-1]
	if bytes.IndexByte(inner, '\\') < 0 {
		return string(inner), true
	}
	for rest := inner; ; {
		at := bytes.IndexByte(rest, '\\')
		if at < 0 {
			return string(rawjson.AppendUnescaped(nil, inner)), true
		}
		r, size := canon.UnitAt(rest[at:])
		if utf16.IsSurrogate(r) {
			return "", false
		}
		rest = rest[at+size:]
	}
}

// integer decodes plain digits in the range 0 to 2^53-1, which JavaScript
// represents exactly.
func integer(value []byte) (int64, bool) {
	const maxSafe = 1<<53 - 1
	if !rawjson.IsDigit(value[0]) || len(value) > 16 {
		return 0, false
	}
	n, err := strconv.ParseInt(string(value), 10, 64)
	return n, err == nil && n <= maxSafe
}

// isOne reports whether JavaScript would parse the number as 1.
func isOne(value []byte) bool {
	if string(value) == "1" {
		return true
	}
	if !rawjson.IsDigit(value[0]) {
		return false
	}
	n, err := strconv.ParseFloat(string(value), 64)
	return err == nil && n == math.Trunc(n) && n == 1
}
