package synccrypt

import (
	"fmt"

	"github.com/sluice-relay/sluice/codec/rawjson"
)

// maxDepth is the nesting limit, the same as the relay's.
const maxDepth = 64

// Canonical appends the canonical form of the JSON text src (D10). Members are
// sorted by UTF-16 code units, strings are escaped as by JSON.stringify (RFC
// 8785), white space is removed, and numbers are kept as written. dst and src
// must not overlap. It returns ErrJSON for invalid JSON or UTF-8, trailing
// data, duplicate names, or nesting deeper than 64.
func Canonical(dst, src []byte) ([]byte, error) {
	s := getScratch()
	defer s.put()
	out, err := s.canon.Canonical(dst, src, maxDepth)
	if err != nil {
		return dst, fmt.Errorf("synccrypt: %w", err)
	}
	return out, nil
}

// quoter escapes strings as JSON.stringify does.
var quoter = rawjson.NewQuoter("\b\f\n\r\t", "")
