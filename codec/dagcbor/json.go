package dagcbor

import (
	"encoding/base64"
	"encoding/json"
	"math"
	"math/big"
	"strconv"
	"unsafe"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// AppendJSON appends exactly one value as compact JSON, with map keys in input
// order. Links become {"$link":"b..."} and byte strings {"$bytes":"..."} in
// unpadded base64. The output is for display: large integers are written in
// full, and a map with a "$link" key looks like a link. The value is validated
// first, but unsorted keys are allowed. On error dst is returned unchanged.
func (s *Scanner) AppendJSON(dst, value []byte) ([]byte, error) {
	end, _, err := s.Value(value, 0)
	if err != nil {
		return dst, err
	}
	if end != len(value) {
		return dst, fail(end, ErrTrailing)
	}
	return appendJSON(dst, value), nil
}

func appendJSON(dst, value []byte) []byte {
	switch MajorOf(value) {
	case Unsigned, Negative:
		return appendJSONInt(dst, value)
	case Bytes:
		b, _ := BytesOf(value)
		dst = append(dst, `{"$bytes":"`...)
		return append(base64.RawStdEncoding.AppendEncode(dst, b), `"}`...)
	case Text:
		text, _ := TextOf(value)
		return appendQuoted(dst, text)
	case Array:
		dst = append(dst, '[')
		first := true
		for element := range Elements(value) {
			dst = appendComma(dst, &first)
			dst = appendJSON(dst, element)
		}
		return append(dst, ']')
	case Map:
		dst = append(dst, '{')
		first := true
		for key, element := range Entries(value) {
			dst = appendComma(dst, &first)
			dst = append(appendQuoted(dst, key), ':')
			dst = appendJSON(dst, element)
		}
		return append(dst, '}')
	case Tag:
		cid, _ := Link(value)
		return append(cid.AppendText(append(dst, `{"$link":"`...)), `"}`...)
	}
	if v, ok := Float(value); ok {
		return appendJSONFloat(dst, v)
	}
	if v, ok := Bool(value); ok {
		return strconv.AppendBool(dst, v)
	}
	return append(dst, "null"...)
}

func appendComma(dst []byte, first *bool) []byte {
	if *first {
		*first = false
		return dst
	}
	return append(dst, ',')
}

func appendJSONInt(dst, value []byte) []byte {
	major, arg, _, _ := readHead(value, 0)
	switch {
	case major == Unsigned:
		return strconv.AppendUint(dst, arg, 10)
	case arg <= math.MaxInt64:
		return strconv.AppendInt(dst, -1-int64(arg), 10)
	}
	n := new(big.Int).SetUint64(arg)
	return n.Not(n).Append(dst, 10) // -1-n
}

// appendJSONFloat formats a float like encoding/json and JavaScript.
func appendJSONFloat(dst []byte, v float64) []byte {
	text, err := json.Marshal(v)
	if err != nil { // cannot happen for a finite float
		return append(dst, "null"...)
	}
	return append(dst, text...)
}

// quoter also escapes DEL, which JSON does not require.
var quoter = rawjson.NewQuoter("\n\r\t", "\x7f")

func appendQuoted(dst, text []byte) []byte {
	return quoter.Append(dst, unsafe.String(unsafe.SliceData(text), len(text)))
}
