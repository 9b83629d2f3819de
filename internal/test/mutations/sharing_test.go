package mutations

import "fmt"

// sharingTrials each drop one field from a key by which readers share large frames.
//
// The other fields change no reader's text. A cursor implies its fleet. The address of a text
// implies its size and its format, because the wires have different frames. A gzip stream's text
// is the same whether its blocks are compressed or stored.
var sharingTrials = []trial{
	{"internal/aep/store", "^TestLargeFrames(Show|OfRemoved)", map[string][]mutation{
		"internal/aep/store/page.go": eachReplacing("largeFrames.Get(«f»,", "f", [][2]string{
			{"cursor of a stored frame", storedFrameWith("f.after = history.Cursor{}")},
			{"index of a stored frame", storedFrameWith("f.after.Index, f.after.Whole = 0, false")},
			{"history of a stored frame", storedFrameWith("f.after.Log, f.after.Check, f.after.Time = 0, 0, 0")},
			{"wire of a stored frame", storedFrameWith("f.wire = 0")},
			{"level of a stored frame", storedFrameWith("f.level = 0")},
			{"rewrite of a stored frame", storedFrameWith("f.rewrite = false")},
			{"show_fleet of a stored frame", storedFrameWith("f.showFleet = false")},
		}),
		"engine/stream/large.go": {
			{"entry of a large frame", "entryForm{«weak.Make(e)»,", "weak.Pointer[Entry]{}"},
			{"form of a large frame", ", «form»}, func()", "0"},
		},
		"engine/fanout/external.go": {
			{"text of a large unit", "unitKey{«weak.Make(&text[0])»,", "weak.Pointer[byte]{}"},
		},
	}},
}

// storedFrameWith returns an expression for a copy of the key f after an assignment.
func storedFrameWith(assignment string) string {
	return "func(f storedFrame) storedFrame { " + assignment + "; return f }(f)"
}

// eachReplacing returns several mutations of one expression, from pairs of a name and a
// replacement. Each but the first finds the expression in the call that the previous one has left.
func eachReplacing(code, expression string, pairs [][2]string) (list []mutation) {
	for _, pair := range pairs {
		list = append(list, mutation{pair[0], code, pair[1]})
		code = fmt.Sprintf("%q, «%s»", pair[0], expression)
	}
	return list
}
