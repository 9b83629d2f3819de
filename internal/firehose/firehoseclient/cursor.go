package firehoseclient

import (
	"errors"
	"strconv"

	"github.com/sluice-relay/sluice/codec/firehose"
)

// ErrCursor marks a cursor that is not a valid sequence number (F3, F15).
var ErrCursor = errors.New("cursor is not a decimal number of at most 2^53-1")

// ParseCursor reads a cursor: digits only.
func ParseCursor(text string) (int64, error) {
	n, err := strconv.ParseUint(text, 10, 63)
	if err != nil || n > firehose.MaxSeq || text[0] == '+' {
		return 0, ErrCursor
	}
	return int64(n), nil
}
