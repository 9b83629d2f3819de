package aep

import "testing"

// Covers R1340.
func TestRefusalListsAllMissingMembers(t *testing.T) {
	f := func(text, rule, want string) {
		t.Helper()
		_, err := admit(text)
		if checkRule(t, err, rule); err == nil || err.Error() != want {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
	const most = `"aep":"0.1","id":"1","time":"t","source":"s"`
	f(`{}`, "R101", "aep, id, type, time, source and agent are missing; most types also need session and seq")
	f(`{"type":"run.started"}`, "R101", "aep, id, time, source, agent, session and seq are missing")
	f(`{`+most+`,"type":"agent.heartbeat"}`, "R102", "agent is missing")
	f(`{`+most+`,"type":"control.cancel"}`, "R102", "agent and session are missing")
	f(`{`+most+`,"agent":"a","type":"run.started"}`, "R107", "session and seq are missing")
	f(`{"data":1,`+most+`,"\u0074ype":"run.started","seq":0}`, "R110", "agent and session are missing; data is not an object")
	f(`{`+most+`,"type":5,"session":"s"}`, "R102", "agent is missing; most types also need seq; type is not a non-empty string")
	f(`{"data":1,`+most+`,"agent":"a","type":"agent.heartbeat"}`, "R110", "data is not an object")
}
