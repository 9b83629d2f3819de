package session

import "testing"

func TestDeprecatedNamesForward(t *testing.T) {
	b, _ := newBuffers(Config{EventsPerSession: 1, Sessions: 1})
	b.NoteThinned(7)
	if got := b.LastLoss(); got != 7 {
		t.Errorf("LastLoss is %d, want 7", got)
	}
}
