package hooks

import (
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
)

const (
	reviewThread     = "01a2ba00-f5ce-7d31-8f0a-7c1d52aa3858"
	reviewTranscript = "/home/user/.codex/sessions/2026/12/28/rollout-2026-12-28T00-15-54-" + reviewThread + ".jsonl"
)

func (r *rig) startReview() Result {
	r.t.Helper()
	return r.fire("UserPromptSubmit", `"turn_id":"inner","transcript_path":"`+reviewTranscript+`"`)
}

// endReviews lets the review's transcript end with a record.
func (r *rig) endReviews(end string) Result {
	r.t.Helper()
	return r.check(r.EndReviews(func(path, turn string) []byte {
		if path != reviewTranscript || turn != "inner" {
			r.t.Errorf("reads the turn %s in %s", turn, path)
		}
		return []byte(end)
	}, r.now))
}

// R2898
func TestReviewEndsAsItsTranscriptSays(t *testing.T) {
	f := func(members, eventType, data string) {
		t.Helper()
		r := newRig(t, codex)
		r.startReview()
		r.expect(r.endReviews(""), "")
		if _, err := r.Restore(r.Snapshot(), r.now); err != nil {
			t.Fatal(err)
		}
		wantJSON(t, r.expect(r.endReviews(`{"root_turn_id":"outer","turn_id":"inner",`+members+`}`), eventType).Data, data)
		r.expect(r.fire("Interrupt", `"turn_id":"outer"`), "")
		r.expect(r.fire("SessionEnd"), "session.ended")
	}
	const complete = `"type":"task_complete",`
	f(complete+`"last_agent_message":"All is well.","duration_ms":1062`, "run.finished", `{"summary":"All is well.","duration_ms":1062}`)
	f(complete+`"last_agent_message":"{\"findings\":[{\"title\":\"[P1] Lock it\"}],\"overall_explanation\":\"One race.\"}"`,
		"run.finished", `{"summary":"One race.\n- [P1] Lock it"}`)
	f(complete+`"error":{"message":"m","codex_error_info":"usage_limit_exceeded"}`,
		"run.failed", `{"reason":"rate_limit","error":{"type":"api_error","message":"m"}}`)
	f(complete+`"error":{"message":"m","codex_error_info":{"response_too_many_failed_attempts":{"http_status_code":503}}}`,
		"run.failed", `{"reason":"server_error","error":{"type":"api_error_503","message":"m"}}`)
	f(`"type":"turn_aborted","reason":"interrupted"`, "run.cancelled", `{"by":"user"}`)
}

// R2898
func TestInterruptedReviewIsOneRun(t *testing.T) {
	r := newRig(t, codex)
	r.startReview()
	if d := r.expect(r.fire("Interrupt", `"turn_id":"outer"`), "run.cancelled"); d.Run != "inner" {
		t.Errorf("the run is %q", d.Run)
	}
}

// R2898
func TestOnlyAnotherThreadIsAReview(t *testing.T) {
	r := newRig(t, codex)
	r.startReview()
	r.fire("UserPromptSubmit", `"turn_id":"next","transcript_path":null`)
	r.fire("PreToolUse", `"turn_id":"next","agent_id":"child","transcript_path":"`+reviewTranscript+`"`)
	r.fire("UserPromptSubmit", `"turn_id":"own","session_id":"`+reviewThread+`","transcript_path":"`+reviewTranscript+`"`)
	r.expect(r.endReviews(`{"type":"task_complete"}`), "")
}

// R2899
func TestUsageOfAReviewGoesToItsRun(t *testing.T) {
	r := newRig(t, codex)
	r.expect(r.use("early", reviewThread, r.now), "")
	r.expect(r.startReview(), "session.started run.started "+aep.TypeUsage)
	r.endReviews(`{"type":"task_complete"}`)
	r.fire("SessionEnd")
	if d := r.expect(r.use("late", reviewThread, r.now), aep.TypeUsage); d.Session != "s" || d.Run != "inner" {
		t.Errorf("%+v", d)
	}
}
