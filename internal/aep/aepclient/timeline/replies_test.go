package timeline

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
)

// Covers R3423.
func TestPiecesAreOneReply(t *testing.T) {
	type step struct{ typ, subject, data string }
	piece := func(subject string, index int, text string) step {
		return step{typePiece, subject, fmt.Sprintf(`{"index":%d,"text":%q}`, index, text)}
	}
	f := func(want string, steps ...step) *Builder {
		t.Helper()
		b := New("s")
		for seq, s := range steps {
			b.Add([]byte(event(s.typ, 0, seq, fmt.Sprintf(`,"run":"r","subject":%q,"data":%s`, s.subject, s.data))))
		}
		var got []string
		for _, n := range b.Timeline().Children[0].Children {
			got = append(got, fmt.Sprintf("%s %s %d: %s", n.Kind, n.Status, n.Pieces, n.Detail))
		}
		if strings.Join(got, "; ") != want {
			t.Errorf("got %q, want %q", got, want)
		}
		return b
	}
	first, whole := piece("m", 0, "On "), step{aep.TypeReplied, "m", `{"text":"On its way"}`}
	f("reply open 2: On its; reply open 1: Hi", first, piece("n", 0, "Hi"), piece("m", 1, "its"))
	f("reply open 3: On  […] way", first, first, piece("m", 2, "way"))
	f("reply finished 2: On its way; reply open 1: On ", first, piece("m", 2, "way"), whole, first)
	f("reply cancelled 1: On", first, step{aep.TypeReplied, "m", `{"text":"On","aborted":true}`})
	f("reply unended 1: On ", first, step{"run.failed", "", "{}"})
	f("reply finished 1: ", step{typePiece, "m", "null"}, step{aep.TypeReplied, "m", "null"})

	var many []step
	for i := range 3000 {
		many = append(many, piece("m", i, "word "))
	}
	b := f("reply open 3000: "+keep(strings.Repeat("word ", len(many))), many...)
	b.KeepPieces = true
	if got := len(b.Timeline().Children[0].Children); got != len(many) {
		t.Errorf("%d nodes with KeepPieces, want %d", got, len(many))
	}
}
