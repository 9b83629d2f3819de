package render

import "testing"

// Covers R1744 and RENDER-6.
func TestSummaryStartsWithWhoActed(t *testing.T) {
	f := func(typ, members, want string) {
		t.Helper()
		e, _ := Parse([]byte(`{"type":"` + typ + `","agent":"ann",` + members + `}`))
		if got := e.Summary(); got != want {
			t.Errorf("%s %s: got %q, want %q", typ, members, got, want)
		}
	}
	const answered, bob = "attention.answered", `"sluiceby":"bob",`
	f(answered, bob+`"subject":"q","data":{"by":"ann","via":"control","answer":{"option":"deny","text":"by=ann"}}`, "by=bob deny by=ann via=control for=q")
	f(answered, bob+`"data":{"answer":{"values":{"n":2}}}`, `by=bob {"n":2}`)
	f(answered, bob+`"subject":"q"`, "by=bob for=q")
	f(answered, `"data":{"by":"user","via":"control","answer":{"option":"allow"}}`, "by(unverified)=user allow via=control")
	f(answered, `"data":{"by":"x by=bob\n","answer":{"option":"allow"}}`, `by(unverified)="x by=bob\n" allow`)
	f(answered, `"data":{"by":"user","via":"oob","answer":{"option":"allow"}}`, "allow (in the terminal)")
	f(answered, `"data":{"by":"ann","via":"oob","answer":{"option":"allow"}}`, "allow (in the application, reportedly by ann)")
	f("run.cancelled", bob+`"data":{"by":"control","reason":"wrong branch"}`, "by=bob wrong branch")
	f("run.cancelled", bob+`"data":{"by":"control"}`, "by=bob")
	f("run.cancelled", `"data":{"by":"user"}`, "by user")
	f("run.cancelled", `"data":{"by":"bob"}`, "by(unverified)=bob")
	f("control.rejected", bob+`"data":{"reason":"busy"}`, "sent-by=bob busy")
	f("progress.status", bob+`"data":{"phase":"paused"}`, "by=bob paused")
	f("x.sluice.instruction.delivered", bob+`"data":{"queued_ms":1}`, "by=bob queued_ms=1")
	f("control.pause", bob+`"id":"c"`, "by(unverified)=ann id=c")
	f("x.sluice.control.instruct", bob+`"data":{"text":"hi"}`, "by(unverified)=ann text=hi")
	f("attention.routed", bob+`"subject":"q"`, "for=q")
}

// Covers R1747.
func TestOwnerIsThePerson(t *testing.T) {
	if e, _ := Parse([]byte(`{"sluiceperson":"ann","sluiceowner":"bob"}`)); e.Person != "bob" {
		t.Errorf("the person is %q", e.Person)
	}
}
