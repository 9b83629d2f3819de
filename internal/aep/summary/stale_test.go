package summary_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/testrig/aeptest"
)

const heartbeatOfX = `{"aep":"0.1","id":"h","type":"agent.heartbeat","time":"t","source":"x","agent":"a"}`

// Covers R1642.
func TestQuestionsOfADeadAskerAreStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := aeptest.NewRowRig(t)
		soon := time.Now().Add(time.Minute).Format(time.RFC3339)
		for i, data := range []string{
			`{"respond_via":["oob"],"expires_at":"` + soon + `"}`, `{"respond_via":["oob","control"]}`, `{"respond_via":[]}`, `{}`,
			`{"respond_via":["oob"],"expires_at":"soon"}`,
		} {
			r.Write(aeptest.Typed(i, "attention.requested", `,"data":`+data))
		}
		r.Write(aeptest.Typed(5, "attention.requested", ""))
		r.Watches.NoteChanges(true)
		after := func(d time.Duration, parts ...string) {
			t.Helper()
			time.Sleep(d)
			wantChanges(r, true, "s")
			wantRow(r, append(parts, `"state":"waiting"`, `"open_questions":6`)...)
		}
		const expired, all = `"stale_questions":1,"stale":["e0"]`, `"stale_questions":4,"stale":["e0","e1","e2","e3"]`
		wantRow(r, `!"stale`)
		after(time.Minute, expired)
		wantChanges(r, true)
		after(30*time.Second, all)
		aeptest.WantParts(t, r.Get("/sessions?since=1d"), all)
		aeptest.WantParts(t, r.Get("/sessions?capture=none")+r.RowText(r.Fleet, "s", aep.CeilingAt(aep.LevelNone)), `!"stale`)

		agent := r.Upgrade()
		agent.Say(aeptest.HelloAccepting("s", ""))
		after(0, `!"stale`)
		agent.Reset()
		r.Run()
		after(0, all)
		r.Write(heartbeatOfX)
		after(0, expired)
	})
}

// Covers R1642.
func TestStaleQuestionsCountBeyondTheListedOnes(t *testing.T) {
	r := aeptest.NewRowRig(t)
	for i := range aeptest.RuleMaxListedQuestions + 1 {
		year := 9000
		if i < 2 {
			year = 1999
		}
		r.Write(aeptest.Typed(i, "attention.requested", fmt.Sprintf(`,"data":{"expires_at":"%d-01-01T00:00:00Z"}`, year)))
	}
	wantRow(r, `"stale_questions":2,"stale":["e1"]`)
}

// Covers R1101.
func TestWaitingRowLeavesAndReturnsWithItsAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := aeptest.NewRowRig(t)
		after := func(d time.Duration, rows int) {
			t.Helper()
			time.Sleep(d)
			if got := len(readRows(r.Watches, r.Fleet)); got != rows {
				t.Errorf("%d rows, want %d", got, rows)
			}
			aeptest.WantParts(t, r.Get("/sessions"), `"state":"waiting"`, `"open_questions":1`)
		}
		r.Write(aeptest.Typed(0, "attention.requested", `,"data":{"respond_via":["control"]}`))
		after(ruleSilentRowFor-time.Second, 1)
		after(time.Second, 0)
		r.Write(heartbeatOfX)
		after(ruleSilentRowFor-time.Second, 1)
		after(time.Second, 0)
		r.Fleet.Summaries.SetClaimed("s", true)
		after(2*ruleSilentRowFor, 1)
		r.Fleet.Summaries.SetClaimed("s", false)
		after(ruleSilentRowFor-time.Second, 1)
		after(time.Second, 0)
	})
}

// Covers R1101.
func TestWaitingRowStaysWhileAQuestionIsNotStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := aeptest.NewRowRig(t)
		after := func(d time.Duration, rows int) {
			t.Helper()
			time.Sleep(d)
			if got := len(readRows(r.Watches, r.Fleet)); got != rows {
				t.Errorf("%d rows, want %d", got, rows)
			}
		}
		expiry := time.Now().Add(3 * ruleSilentRowFor).Format(time.RFC3339)
		r.Write(aeptest.Typed(0, "attention.requested", `,"data":{"respond_via":["oob"],"expires_at":"`+expiry+`"}`))
		r.Write(aeptest.Typed(1, "attention.requested", `,"data":{"respond_via":["control"]}`))
		after(3*ruleSilentRowFor-time.Second, 1)
		after(time.Second, 0)

		r.Write(aeptest.Typed(2, "attention.requested", `,"data":{"respond_via":["oob"]}`))
		after(100*ruleSilentRowFor, 1)
		r.Write(aeptest.Typed(3, "attention.resolved", `,"subject":"e2"`))
		after(ruleSilentRowFor-time.Second, 1)
		after(time.Second, 0)

		r.Write(aeptest.Typed(4, "attention.requested", "")) // without data, it is never stale
		after(100*ruleSilentRowFor, 1)
	})
}
