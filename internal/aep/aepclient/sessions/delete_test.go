package sessions

import (
	"encoding/json"
	"strings"
	"testing"
)

// Covers R808.
func TestDeletionSaysWhenBytesLeaveTheDisk(t *testing.T) {
	for body, want := range map[string]string{
		`{"history":"none"}`:    "no history",
		`{"history":"file"}`:    "history.db now",
		`{"history":"cluster"}`: "no age limit",
		`{"history":"cluster","expires":"2027-01-01T06:00:00Z"}`: "by 2027-01-01 06:00:00 UTC",
	} {
		var d Deletion
		if err := json.Unmarshal([]byte(body), &d); err != nil || !strings.Contains(d.Erasure(), want) {
			t.Errorf("%s: %q, %v", body, d.Erasure(), err)
		}
	}
}
