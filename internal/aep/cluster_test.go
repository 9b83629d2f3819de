package aep

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history/cluster"
)

func TestNodeTableMarksThisNode(t *testing.T) {
	table := nodeTable([]cluster.Node{{ID: "a", Host: "h", Version: "1", Reached: 7, Self: true}})
	if got := table.Rows[0].Cells; !slices.Equal(got, []any{"a (this node)", "h", "1", "7", int64(0)}) {
		t.Errorf("cells are %v", got)
	}
}

func TestNodesPageMarksThisNodeAndEscapesNames(t *testing.T) {
	got := nodesText([]cluster.Node{{ID: "a", Self: true}, {ID: "b\x1b"}})
	if !strings.Contains(got, "\na (this node) ") || !strings.Contains(got, "\nb\uFFFD ") {
		t.Errorf("got %q", got)
	}
}
