package admin

import (
	"strings"
	"testing"
)

func TestNodesPageMarksThisNodeAndEscapesNames(t *testing.T) {
	got := serveSource(t, &fakeSource{}, timing{}).get("/nodes").body
	if !strings.Contains(got, "\na (this node) ") || !strings.Contains(got, "\nb\uFFFD ") {
		t.Errorf("got %q", got)
	}
}
