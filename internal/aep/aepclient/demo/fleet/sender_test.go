package fleet

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/codec/approval"
)

// wantBy is want for events that name a sender, or for "" none.
func (r *commandRig) wantBy(sender string, types ...string) []seen {
	r.t.Helper()
	got := r.want(types...)
	for _, e := range got {
		var named struct{ SluiceBy string }
		if err := json.Unmarshal([]byte(e.text), &named); err != nil || named.SluiceBy != sender {
			r.t.Errorf("%s, want the sender %q", e.text, sender)
		}
	}
	return got
}

// R1732, R1734, R1735
func TestAnswersAreCheckedAndNameTheirSender(t *testing.T) {
	r := newCommandRig(t, 1)
	q := r.question("permission")
	respond := func(id string, shown any) {
		text, _ := json.Marshal(shown)
		digest, _ := aep.DigestOf(text)
		r.send(typeRespond, id, q.Session, q.ID, fmt.Sprintf(`{"answer":{"option":"allow"},%q:[%q]}`, aep.MemberDigests, digest))
	}
	r.sender = "bob"
	respond("c1", data("prompt", "git log"))
	if e := r.wantBy("bob", "control.rejected")[0]; !strings.Contains(e.text, `"`+aep.AttrReason+`":"`+approval.ReasonQuestionDiffers+`"`) {
		t.Errorf("%s", e.text)
	}
	respond("c2", q.Data)
	if e := r.wantBy("bob", "control.accepted", "attention.answered", "attention.resolved")[1]; e.Data["by"] != "bob" {
		t.Errorf("%s", e.text)
	}
	r.sender = "eve"
	respond("c2", q.Data)
	r.wantBy("bob", "control.accepted")
}

// Covers R4810.
func TestAnAnswerNeedsNoDigest(t *testing.T) {
	r := newCommandRig(t, 1)
	q := r.question("permission")
	r.sender = "bob"
	r.send(typeRespond, "c1", q.Session, q.ID, `{"answer":{"option":"allow"}}`)
	r.wantBy("bob", "control.accepted", "attention.answered", "attention.resolved")
}

// R1734
func TestSteeringNamesItsSender(t *testing.T) {
	r := newCommandRig(t, 2)
	e := r.until(func(e seen) bool { return e.Type == "run.step.started" })
	for _, c := range []struct{ typ, sender string }{{typePause, "ann"}, {typeResume, ""}} {
		r.sender = c.sender
		r.send(c.typ, c.typ, e.Session, "", "")
		if outcome := r.wantBy(c.sender, "control.accepted", "progress.status")[1]; outcome.Cause != c.typ {
			t.Errorf("%s", outcome.text)
		}
	}
	r.sender = "bob"
	r.send(typeCancel, "c", e.Session, "", `{"scope":"session"}`)
	r.wantBy("bob", "control.accepted", "run.cancelled", "session.ended")
	if e := r.next(); strings.Contains(e.text, aep.AttrBy) {
		t.Errorf("%s", e.text)
	}
}

// R2540, R2541, R2542
func TestOnlyAClearAnswerToTheShownTextAllows(t *testing.T) {
	r := newCommandRig(t, 1)
	q := r.question("permission")
	blank, _ := aep.Downlevel(nil, []byte(q.text), aep.LevelMetadata)
	var lowered struct{ Data json.RawMessage }
	if err := json.Unmarshal(blank, &lowered); err != nil {
		t.Fatal(err)
	}
	digest, _ := aep.DigestOf(lowered.Data)
	unseen := fmt.Sprintf(`,"sluicedigests":[%q],"sluiceceiling":"full"`, digest)
	r.sender = "bob"
	for i, answer := range []string{
		`{"option":"allow"}` + unseen, `{"option":"allow"},"sluiceceiling":1`,
		`{"option":"deny","Option":"allow"}`, `{"option":"deny","option":"allow"}`, `{"Option":"allow"}`, `{"option":"allow","text":"only 80"}`,
	} {
		r.send(typeRespond, fmt.Sprint("c", i), q.Session, q.ID, `{"answer":`+answer+`}`)
		r.wantBy("bob", "control.rejected")
	}
	r.send(typeRespond, "blind", q.Session, q.ID, `{"answer":{"option":"allow"}`+strings.Replace(unseen, "full", "metadata", 1)+`}`)
	if e := r.wantBy("bob", "control.rejected")[0]; !strings.Contains(e.text, approval.ReasonTextWithheld) {
		t.Errorf("%s", e.text)
	}
	r.send(typeRespond, "denial", q.Session, q.ID, `{"answer":{"option":"deny"}`+unseen+`}`)
	r.wantBy("bob", "control.accepted", "attention.answered", "attention.resolved")
}
