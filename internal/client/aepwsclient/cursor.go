package aepwsclient

import "github.com/sluice-relay/sluice/codec/aepws"

// CheckCursor tells if a text is a cursor: an event's id, a colon and its
// number (B51). The error is aepws.ErrCursor.
func CheckCursor(text string) error {
	_, _, err := aepws.ParseCursor([]byte(text))
	return err
}

// numberOf returns the number in a cursor, 0 for what is none.
func numberOf(cursor string) int64 {
	_, n, err := aepws.ParseCursor([]byte(cursor))
	if err != nil {
		return 0
	}
	return n
}
