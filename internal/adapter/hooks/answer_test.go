package hooks

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/codec/approval"
)

const wasAnswered = "control.accepted attention.answered attention.resolved"

// R2541
func TestOnlyARefusalPassesWithAnotherDigest(t *testing.T) {
	forged := `,"sluicedigests":["` + strings.Repeat("0", 64) + `"],"sluiceceiling":"full"`
	f := func(hook, members, refusal string, others ...string) {
		t.Helper()
		r := newRig(t, claudeCode)
		id := r.fire(hook, members).Question
		for _, answer := range others {
			if d := r.expect(r.answer(id, answer+forged), "control.rejected"); d.Reason != approval.ReasonQuestionDiffers {
				t.Errorf("%s: %+v", answer, d)
			}
		}
		if refusal != "" {
			r.expect(r.answer(id, refusal+forged), wasAnswered)
		}
	}
	f("PermissionRequest", makeCall, `{"option":"deny","text":"no"}`, `{"option":"allow"}`, `{"text":"my password"}`)
	f("Elicitation", `"requested_schema":{"type":"object"}`, `{"option":"decline"}`, `{"option":"accept"}`)
	f("Elicitation", `"requested_schema":{"properties":{"n":{"type":"number"}}}`, `{"option":"decline"}`, `{"option":"decline","values":{"n":1}}`)
	f("Elicitation", `"requested_schema":{"properties":{"n":{"type":"string","enum":["deny","decline"]}}}`, "", `{"option":"deny"}`, `{"option":"decline"}`)
}

// R4965
func TestAnAllowWithATextLeavesTheQuestionOpen(t *testing.T) {
	f := func(hook, members, option string) {
		t.Helper()
		r := newRig(t, claudeCode)
		id := r.fire(hook, members).Question
		r.expectRefusal(r.answer(id, `{"option":"`+option+`","text":"only 80"}`), "invalid")
		r.expect(r.answer(id, `{"option":"`+option+`"}`), wasAnswered)
	}
	f("PermissionRequest", makeCall, "allow")
	f("Elicitation", `"requested_schema":{"type":"object"}`, "accept")
}

// R2542
func TestAnswerIsReadByExactNames(t *testing.T) {
	r := newRig(t, claudeCode)
	id := r.fire("PermissionRequest", makeCall).Question
	for _, answer := range []string{
		`{"option":"deny","Option":"allow"}`, `{"option":"allow","Option":"deny"}`, `{"option":"deny","option":"allow"}`,
		`{"Option":"allow"}`, `{"option":"deny"},"answer":{"option":"allow"}`, `{"option":"allow","text":1}`,
		`{"option":"deny"}},"data":{"answer":{"option":"allow"}`, `{"option":"allow"},"sluiceceiling":"all"`,
	} {
		r.expectRefusal(r.answer(id, answer), "invalid")
	}

	id = r.fire("Elicitation", `"requested_schema":{"properties":{"n":{"type":"number"},"N":{"type":"number"}}}`).Question
	r.expectRefusal(r.answer(id, `{"values":{"n":1,"n":2}}`), "invalid")
	r.expect(r.answer(id, `{"values":{"n":1,"N":2}}`), wasAnswered)
}

// R2545
func TestInquiryTakesAnswersOnlyFromItsPeople(t *testing.T) {
	r := newRig(t, claudeCode)
	in, opening := NewInquiry(Query{For: []string{"ada", "bob"}, DigestOptional: true, Timeout: time.Minute}, r.options, r.now)
	asked := opening[len(opening)-1]
	const command = `{"id":"c","type":%q,"agent":"ada","sluiceby":"ada","session":%q,"subject":%q,"data":{"answer":{"option":%q}}}`
	respond := func(sender, option string) ([]Draft, *Verdict) {
		return in.Command(fmt.Appendf(nil, command, respondCommand, asked.Session, asked.ID, option), sender, r.now)
	}
	for _, sender := range []string{"", "eve", "Ada", "ada/adapter", "(plain)"} {
		for _, option := range []string{"allow", "deny"} {
			events, verdict := respond(sender, option)
			checkEvent(t, events[0])
			if verdict != nil || events[0].Reason != approval.ReasonNotAsked || events[0].Data["reason"] != "unauthorized" {
				t.Fatalf("%s from %q: %+v, %+v", option, sender, events, verdict)
			}
		}
	}
	if events, verdict := respond("bob", "allow"); verdict == nil || verdict.By != "bob" {
		t.Errorf("%+v, %+v", events, verdict)
	}
}
