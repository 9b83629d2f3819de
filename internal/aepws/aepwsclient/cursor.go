package aepwsclient

import "github.com/sluice-relay/sluice/codec/aepws"

// CheckCursor returns aepws.ErrCursor unless text has the form <event
// id>:<sequence> (B51).
func CheckCursor(text string) error {
	_, _, err := aepws.ParseCursor([]byte(text))
	return err
}

// numberOf returns a cursor's sequence number, or 0 if it is invalid.
func numberOf(cursor string) int64 {
	_, n, err := aepws.ParseCursor([]byte(cursor))
	if err != nil {
		return 0
	}
	return n
}
