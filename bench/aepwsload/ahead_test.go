package aepwsload

import "testing"

// Covers R730, R732.
func TestPublisherThatRunsAheadAndHalfClosesGetsEveryAnswer(t *testing.T) {
	if err := Ahead(t.Context(), program, 2000, t.Output()); err != nil {
		t.Fatal(err)
	}
}
