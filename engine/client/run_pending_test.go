package client

import (
	"slices"
	"strconv"
	"testing"
)

// Covers R5100.
func TestARunRemembersItsLatestPendingKeys(t *testing.T) {
	var keys []string
	for i := range maxPendingKeys {
		keys = append(keys, strconv.Itoa(i))
	}
	r := Run{pendingKeys: slices.Clone(keys)}
	stillOpen := &Error{Kind: KindPending}
	r.notePendingLocked("0", stillOpen)
	r.notePendingLocked("new", stillOpen) // displaces 1
	r.notePendingLocked("2", nil)
	r.notePendingLocked("3", &Error{Kind: KindUnreachable})
	if want := append(keys[3:], "0", "new"); !slices.Equal(r.pendingKeys, want) {
		t.Errorf("the run has %d keys from %s on, want %d from %s on", len(r.pendingKeys), r.pendingKeys[0], len(want), want[0])
	}
}
