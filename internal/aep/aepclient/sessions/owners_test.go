package sessions

import "testing"

// Covers R1746.
func TestAnswersForCovers(t *testing.T) {
	f := func(a AnswersFor, owner string, want bool) {
		t.Helper()
		if got := a.Covers(Session{Owner: owner}); got != want {
			t.Errorf("%#v covers %q: %v", a, owner, got)
		}
	}
	f(nil, "ann", true)
	f(AnswersFor{}, "", true)
	f(AnswersFor{}, "ann", false)
	f(AnswersFor{"bob", "ann"}, "ann", true)
	f(AnswersFor{"ann"}, "anna", false)
	f(AnswersFor{"*"}, "ann", true)
	f(AnswersFor{"ci/*"}, "ci/a", true)
	f(AnswersFor{"ci/*"}, "ci", false)
}
