package aepserver

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
)

const heartbeatOfX = `{"aep":"0.1","id":"h","type":"agent.heartbeat","time":"t","source":"x","agent":"a"}`

// Covers R1642.
func TestQuestionsOfADeadAskerAreStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRowRig(t)
		soon := time.Now().Add(time.Minute).Format(time.RFC3339)
		for i, data := range []string{
			`{"respond_via":["oob"],"expires_at":"` + soon + `"}`, `{"respond_via":["oob","control"]}`, `{"respond_via":[]}`, `{}`,
			`{"respond_via":["oob"],"expires_at":"soon"}`,
		} {
			r.write(typed(i, "attention.requested", `,"data":`+data))
		}
		r.write(typed(5, "attention.requested", ""))
		r.Watches.NoteChanges(true)
		after := func(d time.Duration, parts ...string) {
			t.Helper()
			time.Sleep(d)
			r.wantChanges(true, "s")
			r.want(append(parts, `"state":"waiting"`, `"open_questions":6`)...)
		}
		const expired, all = `"stale_questions":1,"stale":["e0"]`, `"stale_questions":4,"stale":["e0","e1","e2","e3"]`
		r.want(`!"stale`)
		after(time.Minute, expired)
		r.wantChanges(true)
		after(30*time.Second, all)
		wantParts(t, r.get("/sessions?since=1d"), all)
		wantParts(t, r.get("/sessions?capture=none")+r.frameOf(r.f, "s", aep.CeilingAt(aep.LevelNone)), `!"stale`)

		agent := r.upgrade()
		agent.say(helloAccepting("s", ""))
		after(0, `!"stale`)
		agent.Reset()
		r.run()
		after(0, all)
		r.write(heartbeatOfX)
		after(0, expired)
	})
}

// Covers R1642.
func TestStaleQuestionsCountBeyondTheListedOnes(t *testing.T) {
	r := newRowRig(t)
	for i := range ruleMaxListedQuestions + 1 {
		year := 9000
		if i < 2 {
			year = 1999
		}
		r.write(typed(i, "attention.requested", fmt.Sprintf(`,"data":{"expires_at":"%d-01-01T00:00:00Z"}`, year)))
	}
	r.want(`"stale_questions":2,"stale":["e1"]`)
}

// Covers R1101.
func TestWaitingRowLeavesAndReturnsWithItsAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRowRig(t)
		after := func(d time.Duration, rows int) {
			t.Helper()
			time.Sleep(d)
			if got := len(r.Watches.RowsOf(r.f)); got != rows {
				t.Errorf("%d rows, want %d", got, rows)
			}
			wantParts(t, r.get("/sessions"), `"state":"waiting"`, `"open_questions":1`)
		}
		r.write(typed(0, "attention.requested", `,"data":{"respond_via":["control"]}`))
		after(ruleSilentRowFor-time.Second, 1)
		after(time.Second, 0)
		r.write(heartbeatOfX)
		after(ruleSilentRowFor-time.Second, 1)
		after(time.Second, 0)
		r.f.Summaries.SetClaimed("s", true)
		after(2*ruleSilentRowFor, 1)
		r.f.Summaries.SetClaimed("s", false)
		after(ruleSilentRowFor-time.Second, 1)
		after(time.Second, 0)
	})
}

// Covers R1101.
func TestWaitingRowStaysWhileAQuestionIsNotStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRowRig(t)
		after := func(d time.Duration, rows int) {
			t.Helper()
			time.Sleep(d)
			if got := len(r.Watches.RowsOf(r.f)); got != rows {
				t.Errorf("%d rows, want %d", got, rows)
			}
		}
		expiry := time.Now().Add(3 * ruleSilentRowFor).Format(time.RFC3339)
		r.write(typed(0, "attention.requested", `,"data":{"respond_via":["oob"],"expires_at":"`+expiry+`"}`))
		r.write(typed(1, "attention.requested", `,"data":{"respond_via":["control"]}`))
		after(3*ruleSilentRowFor-time.Second, 1)
		after(time.Second, 0)

		r.write(typed(2, "attention.requested", `,"data":{"respond_via":["oob"]}`))
		after(100*ruleSilentRowFor, 1)
		r.write(typed(3, "attention.resolved", `,"subject":"e2"`))
		after(ruleSilentRowFor-time.Second, 1)
		after(time.Second, 0)

		r.write(typed(4, "attention.requested", "")) // without data, it is never stale
		after(100*ruleSilentRowFor, 1)
	})
}
