package firehose

import "testing"

// F75: each optional field that is null is reported, and OmitNulls removes
// nothing else.
func TestOmitNulls(t *testing.T) {
	f := func(kind Kind, with, without map[string]string, field string) {
		t.Helper()
		var s Scanner
		var frame Frame
		if err := s.ScanPublished(message(t, kind, with), &frame); err != nil {
			t.Fatal(err)
		}
		_, err := frame.Validate()
		checkFault(t, err, field, ErrNull)
		frame.OmitNulls()
		want := message(t, kind, without)
		if got, err := frame.Append(nil, 5); err != nil || string(got) != string(want) {
			t.Errorf("%s: got %x, %v; want %x", field, got, err, want)
		}
	}
	const null = "f6"
	start := text("cid") + null + text("path") + text("a.b.c/k")
	end := text("action") + text(ActionDelete)
	plain := "a3" + start + end
	linked := "a4" + start + text("prev") + link(dataCID) + end
	nulled := "a4" + start + text("prev") + null + end
	f(KindIdentity, about("handle", null), about(), "handle")
	f(KindAccount, about("active", "f5", "status", null), about("active", "f5"), "status")
	f(KindCommit, commitFields(t, "ops", "81"+plain, "prevData", null), commitFields(t, "ops", "81"+plain, "prevData", ""), "prevData")
	f(KindCommit, commitFields(t, "ops", "82"+linked+nulled), commitFields(t, "ops", "82"+linked+plain), "ops[1].prev")
}
