package sessions

import "testing"

// Covers R1550.
func TestPrefixCountsOnlyForAGeneratedID(t *testing.T) {
	const uuid, ulid = "3f2b8c1e-77aa-4d0e-9c55-0123456789ab", "01JB3V9ZK8Q2M4X7T5R6W0YHCD"
	f := func(id, name string, want bool) {
		t.Helper()
		s := Session{Name: id}
		s.Project = "shop"
		if got := s.AnswersTo(name); got != want {
			t.Errorf("%s answers to %s: %v", id, name, got)
		}
	}
	for _, id := range []string{uuid, ulid, "3f2b8c1e77aa4d0e9c550123456789ab"} {
		f(id, id[:4], true)
		f(id+".2", id[:10], true)
		f(id+".2", id, true)
		f(id+".12", id+".1", false)
		f(id+"x", id[:4], false)
		f("job-"+id, "job-"+id[:1], false)
		f(id, id[1:5], false)
	}
	const openCode = "ses_d51867609ffe6B7Jn19U6oel9R"
	f(openCode, "ses_d", true)
	f(openCode, openCode[:20], true)
	f(openCode+".2", openCode, true)
	f(openCode+"x", "ses_d", false)
	f(openCode, "s", false)
	f(openCode, "ses_", false)
	f("ses_nightly_build_of_the_shop1", "ses_nightly", false)
	f("build-123", "build-12", false)
	f("build-123", "build-123", true)
	f("build-123", "shop", true)
	f("123", "12", false)
	f("20260131090000000000000123", "2026013109", false)
}
